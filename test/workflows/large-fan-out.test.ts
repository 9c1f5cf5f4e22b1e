import { expect, test } from 'vitest'
import { defineHandlers } from 'millrace'
import type { Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { databaseOfFile, poolOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import { proxyTo } from '../support/proxy.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { child, endOf, flow, startFlow, untilSuspended, workOn, workOnChildren } from './flows.ts'
import type { Flow, FlowHandler } from './flows.ts'

const range = (length: number): number[] => Array.from({ length }, (_, index) => index)

test('a workflow with over 1 000 open calls gets a signal and every result', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, async (run) => {
    const calls = Promise.allSettled(range(1_050).map((n) => run.call(child, n, { name: `${n}` })))
    await run.waitFor('go')
    return (await calls).map((call) => call.status === 'fulfilled' && call.value)
  })
  await untilSuspended(t.sql, id)
  expect(JSON.stringify(await t.mill.jobs.explain(id)).length).toBeLessThan(20_000)
  await t.mill.signal(flow, id, 'go', null)
  await untilSuspended(t.sql, id, 2)
  await workOnChildren(t.mill, (n) => n)
  expect(await endOf(t, id)).toEqual(range(1_050))
})

const callThree: FlowHandler = async (run) => {
  const calls = range(3).map((n) => run.call(child, n, { name: `${n}` }))
  await Promise.all([...calls, run.waitFor('go')])
  return 'done'
}

test('a parent reads the result of each child once', { tags: ['slow'] }, async () => {
  const marker = 'a large result'
  let received = ''
  await using proxy = await proxyTo(await databaseOfFile(), {
    onData: (from, data) => (received += from === 'server' ? data.toString('latin1') : ''),
  })
  await using t = await setup()
  await using reader = await setup({ database: proxy.url, schema: t.schema })
  using statements = watchStatements(t.schema)
  const first = await workOn(t.mill, callThree)
  const { id } = await t.mill.enqueue(flow)
  await untilSuspended(t.sql, id)
  await first.stop()
  // Too large to be recorded in one statement.
  await workOnChildren(t.mill, () => marker.padEnd(4_100_000))
  const reported = 'select from children where outcome is not null'
  await until(async () => (await t.sql.query(reported)).rowCount === 3)

  // The signal makes the run read its waits while it records the results.
  const locker = await t.session()
  await locker.query("begin; select from steps where type = 'call' for update")
  const saves = statements.count('save_step')
  await workOn(reader.mill, callThree)
  await until(() => statements.count('save_step') > saves)
  await t.mill.signal(flow, id, 'go', null)
  await statements.stalled()
  await locker.query('commit')

  expect(await endOf(t, id)).toBe('done')
  expect(received.split(marker).length - 1).toBe(3)
})

const OVER_LIMITS: Record<string, (run: Run<Flow>) => Promise<unknown>> = {
  steps: (run) => Promise.allSettled(range(10_200).map((n) => run.step(`${n}`, () => n))),
  async results(run) {
    for (const n of range(40)) await run.step(`${n}`, () => 'x'.repeat(250_000))
  },
  children: (run) => run.callMany(child, range(1_000_001)),
  depth: (run) => run.call(flow, undefined),
}

for (const [limit, work] of Object.entries(OVER_LIMITS)) {
  const state = limit === 'depth' ? 'completed' : 'dead'
  test(
    `if a handler swallows the limit of ${limit}, its job is ${state}`,
    { tags: ['slow'] },
    async () => {
      const handlers = defineHandlers().handle(flow, async (_, run) => {
        await work(run).catch(() => undefined)
      })
      await using mill = await testMill({ database: await poolOfFile() })
      const { id } = await mill.enqueue(flow)
      await mill.drain(handlers)
      expect(await mill.jobs.get(id)).toMatchObject({ state })
    },
  )
}
