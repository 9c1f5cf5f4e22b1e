import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { createQueueSettings } from '../../../src/queues/queue-settings.ts'
import { createManualClaims } from '../../../src/worker/handles/manual-claims.ts'
import { executorOn } from '../../support/executor.ts'
import { assertRunsRecordedOnce, countRows, manualSetup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'

const retry = { backoff: { type: 'fixed', base: '1s', jitter: 0 } } as const
const task = defineJob('task', { lease: '5s', retry })
const other = defineJob('other')
const kinds = [task]

test.each(['the same', 'another'])(
  'a claim of %s client recovers an expired lease, as a failure',
  async (which) => {
    await using t = await manualSetup()
    await using second = await manualSetup({ schema: t.schema })
    const { mill, clock } = which === 'another' ? second : t
    const { id } = await t.mill.enqueue(task)
    const [lost] = await t.mill.claim({ kinds })
    clock.advance(7_000)
    expect(await mill.claim({ kinds })).toEqual([])
    clock.advance(1_000)
    const [again] = await mill.claim({ kinds })
    expect(again).toMatchObject({ id, run: 2, failures: 1 })
    expect([await lost?.complete(), await again?.complete()]).toEqual([false, true])
  },
)

test('each short lease that one client loses counts towards retry.crashes', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(other, undefined, { retry: { ...retry, crashes: 2 } })
  for (let call = 0; call < 4; call += 1) {
    await t.mill.claim({ kinds: [other], lease: '1s' })
    t.clock.advance(3_000)
  }
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'dead', run: 2 })
})

test('a lease that a heartbeat has extended is left alone', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(task)
  const [handle] = await t.mill.claim({ kinds })
  await handle?.heartbeat('1m')
  t.clock.advance(59_000)
  await t.mill.claim({ kinds })
  expect(await handle?.complete()).toBe(true)
})

test('the expired lease of another kind no longer blocks its limit', async () => {
  await using t = await manualSetup()
  await t.mill.queues.limit('default', { concurrency: 1 })
  await t.mill.enqueue(task)
  await t.mill.claim({ kinds })
  await t.mill.enqueue(other)
  expect(await t.mill.claim({ kinds: [other] })).toEqual([])
  t.clock.advance(7_000)
  expect(await t.mill.claim({ kinds: [other] })).toHaveLength(1)
})

test('an at-most-once job is dead after its lease, and its rerun starts', async () => {
  await using t = await manualSetup()
  const sync = defineJob('sync', {
    retry: { failures: 1, crashes: 1 },
    dedup: { key: () => 'key', scope: 'live', rerun: true },
  })
  const first = await t.mill.enqueue(sync)
  await t.mill.claim({ kinds: [sync], lease: '5s' })
  const { id } = await t.mill.enqueue(sync)
  t.clock.advance(10_000)
  expect(await t.mill.claim({ kinds: [sync], limit: 2 })).toMatchObject([{ id }])
  expect(await t.mill.jobs.get(first.id)).toMatchObject({ state: 'dead', run: 1 })
})

test('a job that has expired becomes dead', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(task, undefined, { expires: '1s' })
  t.clock.advance(2_000)
  expect(await t.mill.claim({ kinds })).toEqual([])
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'dead' })
})

test('two clients that claim at once recover each lease once', async () => {
  await using t = await manualSetup()
  await using second = await manualSetup({ schema: t.schema })
  await t.mill.enqueueMany(task, Array.from({ length: 50 }))
  await t.mill.claim({ kinds, limit: 50 })
  for (const { clock } of [t, second]) clock.advance(7_000)
  await Promise.all([t, second].map(({ mill }) => mill.claim({ kinds })))
  expect((await t.sql.query('select from ready where failures = 1')).rowCount).toBe(50)
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test('further claims within a second send no maintenance statements', async () => {
  await using t = await manualSetup()
  await t.mill.claim({ kinds })
  using statements = watchStatements(t.schema)
  t.clock.advance(400)
  await t.mill.claim({ kinds })
  expect(statements.names).toEqual(['claim_handles'])
})

test('a claim succeeds although its recovery fails', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(task, [undefined, undefined])
  await t.mill.claim({ kinds })
  await t.sql.query(`alter table journal add check (outcome <> 'stale-recovered')`)
  t.clock.advance(7_000)
  expect(await t.mill.claim({ kinds })).toMatchObject([{ run: 1 }])
})

test('after a suspension recovery waits, but not twice in a row', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  let jumps = 0
  const claims = createManualClaims({
    writeJobs: async () => [],
    worker: 'suspended',
    executor,
    queueSettings: createQueueSettings({
      clock: t.clock,
      enqueueLane: () => executor.lane('read'),
      isAlone: true,
    }),
    hintUntil: () => '-infinity',
    clockJumps: () => jumps,
  })
  await t.mill.enqueue(task)
  await t.mill.claim({ kinds })
  for (const leases of [1, 0]) {
    t.clock.leap(60_000)
    jumps += 1
    await claims.claim({ kinds })
    expect(await countRows(t.sql, t.schema)).toMatchObject({ leases })
  }
})
