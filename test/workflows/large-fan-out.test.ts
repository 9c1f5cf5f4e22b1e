import { expect, test } from 'vitest'
import { defineHandlers } from 'millrace'
import type { Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import { child, endOf, flow, startFlow, untilSuspended, workOnChildren } from './flows.ts'
import type { Flow } from './flows.ts'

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
