import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { notices } from '../support/notices.ts'
import { createSmallRole } from '../support/small-role.ts'
import { until } from '../support/until.ts'

const JOBS = 25

const charge = defineJob('charge', {
  input: typed<number>(),
  lease: '5s',
  retry: { failures: 2, backoff: { type: 'fixed', base: 10 } },
})

/** How many jobs were recorded as completed in their first run. */
async function records({ sql }: Setup): Promise<unknown> {
  const { rows } = await sql.query(
    `select count(*)::int as n from finished where state = 'completed' and run = 1`,
  )
  return rows[0]?.n
}

const numbers = Array.from({ length: JOBS }, (_, index) => index)

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])(
  'a worker whose role may have %i connections runs each job once, and records it',
  async (connections) => {
    await using bench = await setup()
    await using role = await createSmallRole(bench, connections)
    await using small = await setup({ database: role.url, schema: bench.schema, migrate: 'check' })
    let calls = 0
    const worker = small.mill.worker({ concurrency: 5 }).handle(charge, () => {
      calls += 1
    })
    await worker.start()
    const enqueued = await bench.mill.enqueueMany(charge, numbers)
    for (const { id } of enqueued) await bench.mill.jobs.wait(charge, id)
    expect({ enqueued: enqueued.length, calls, records: await records(bench) }).toEqual({
      enqueued: JOBS,
      calls: JOBS,
      records: JOBS,
    })
  },
)

test.each([
  ['before the first run ended', []],
  [
    'and the connections of claims and of housekeeping are lost to others',
    ['claim', 'maintenance'],
  ],
  [
    'and all are lost to others except that of enqueues',
    ['claim', 'maintenance', 'renew', 'settle', 'listen'],
  ],
])('when the server runs out of connections, no run loses its record: %s', async (_, lost) => {
  await using bench = await setup()
  await using role = await createSmallRole(bench, 12)
  await using small = await setup({ database: role.url, schema: bench.schema, migrate: 'check' })
  using runs = gate()
  let calls = 0
  const worker = small.mill.worker({ concurrency: 5 }).handle(charge, async () => {
    calls += 1
    await runs.enter('run')
  })
  await worker.start()
  const enqueued = await bench.mill.enqueueMany(charge, numbers)
  await until(() => runs.now === 5)
  await role.fill()
  for (const purpose of lost) await role.takeOver(purpose)
  runs.open()
  for (const { id } of enqueued) await bench.mill.jobs.wait(charge, id)
  expect({ calls, records: await records(bench) }).toEqual({ calls: JOBS, records: JOBS })
})

test('a client that has to share its connections warns once, and says what helps', async () => {
  await using bench = await setup()
  using logged = notices(bench.schema)
  await using role = await createSmallRole(bench, 2)
  await using small = await setup({ database: role.url, schema: bench.schema, migrate: 'check' })
  const worker = small.mill.worker().handle(charge, () => undefined)
  await worker.start()
  const { id } = await bench.mill.enqueue(charge, 1)
  await bench.mill.jobs.wait(charge, id)
  const about = logged.messages.filter((each) => each.includes('fewer connections'))
  expect(about).toEqual([expect.stringContaining('Raise the connection limit of the role')])
})

test('run.transaction gets one of two connections, and the rest of the worker shares the other', async () => {
  await using bench = await setup()
  await using role = await createSmallRole(bench, 2)
  await using small = await setup({ database: role.url, schema: bench.schema, migrate: 'check' })
  const worker = small.mill.worker().handle(charge, async (_, run) => {
    await run.transaction(async (tx) => void (await tx.query('select 1')))
  })
  await worker.start()
  const enqueued = await bench.mill.enqueueMany(charge, numbers)
  for (const { id } of enqueued) await bench.mill.jobs.wait(charge, id)
  expect(await records(bench)).toBe(JOBS)
})
