// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import type { EnqueueOptions } from '../../../src/index.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { assertEachJobInOneTable, countRows, manualSetup, NOON, setup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const input = typed<number>()
const plain = defineJob('plain', { input, keep: { completed: '7d' } })
const key = 'k'
const MOVE = { key, due: 'new' } as const
const PENDING = { dedup: { key, scope: 'pending' } } as const
const LIVE = { dedup: { key, scope: 'live' } } as const
const RECORD = { dedup: { key, scope: 'record' }, keep: { completed: '7d' } } as const

/** In seconds after noon. */
async function dueOf(t: ManualSetup, id: string): Promise<number> {
  const job = await t.mill.jobs.get(id)
  if (job?.state !== 'pending') throw new Error('it does not wait')
  return (job.dueAt.getTime() - NOON) / 1_000
}

test('each call decides which jobs count, whatever rule they were enqueued with', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(plain, 1, { dedup: key })
  expect(await t.mill.enqueue(plain, 2, LIVE)).toMatchObject({ id, outcome: 'replaced' })
  expect(await t.mill.enqueue(plain, 3, RECORD)).toMatchObject({ id, outcome: 'kept' })
  const [running] = await t.mill.claim({ kinds: [plain] })
  expect(running?.input).toBe(2)
  expect(await t.mill.enqueue(plain, 4, LIVE)).toMatchObject({ id, outcome: 'kept' })
  await running?.complete()
  expect(await t.mill.enqueue(plain, 5, RECORD)).toMatchObject({ id, outcome: 'kept' })
  expect(await t.mill.enqueue(plain, 6, LIVE)).toMatchObject({ outcome: 'inserted' })
  await t.mill.claim({ kinds: [plain] })
  expect(await t.mill.enqueue(plain, 7, { dedup: key })).toMatchObject({ outcome: 'inserted' })
})

test('due: new gives the waiting job the time of the call, later or earlier', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(plain, 1, { dedup: key, delay: '10s' })
  const calls: readonly (readonly [EnqueueOptions, number])[] = [
    [{ dedup: MOVE, delay: '1m' }, 60],
    [{ dedup: key, delay: '2m' }, 60],
    [{ dedup: MOVE, at: new Date(NOON + 20_000) }, 20],
    [{ dedup: MOVE }, 0],
    [{ dedup: { ...MOVE, scope: 'live' }, delay: '5s' }, 5],
    [{ dedup: MOVE, at: new Date(0) }, 0],
  ]
  for (const [options, due] of calls) {
    expect(await t.mill.enqueue(plain, 2, options)).toMatchObject({ id, outcome: 'replaced' })
    expect(await dueOf(t, id)).toBe(due)
  }
})

test('a repeated call does not move the job again', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(plain, 1, { dedup: key })
  const { asked } = await t.mill.enqueue(plain, 2, { dedup: MOVE, delay: '1m' })
  await t.mill.enqueue(plain, 3, { dedup: MOVE, delay: '2m' })
  await t.mill.enqueue(plain, 2, { dedup: MOVE, delay: '1m', id: asked })
  expect(await dueOf(t, id)).toBe(120)
})

test('a merge function moves the job with its input, and not when it keeps the job', async () => {
  await using t = await manualSetup()
  const newest = defineJob('newest', {
    input,
    dedup: MOVE,
    merge: (existing, incoming) =>
      incoming.input < existing.input ? 'keep' : { input: incoming.input },
  })
  const { id } = await t.mill.enqueue(newest, 1)
  await t.mill.enqueue(newest, 3, { delay: '30s' })
  await t.mill.enqueue(newest, 2, { delay: '1m' })
  expect(await dueOf(t, id)).toBe(30)
})

test('a scope in the call sets aside the debounce or throttle of the kind', async () => {
  await using t = await manualSetup()
  const save = defineJob('save', { input, dedup: { key, debounce: '10s' } })
  const { id } = await t.mill.enqueue(save, 1)
  await t.mill.enqueue(save, 2, { dedup: { scope: 'pending' } })
  expect(await dueOf(t, id)).toBe(0)

  const digest = defineJob('digest', { input, dedup: { key, throttle: '1h' } })
  await t.mill.enqueue(digest, 1)
  await (await t.mill.claim({ kinds: [digest] }))[0]?.complete()
  expect((await t.mill.enqueue(digest, 2)).outcome).toBe('kept')
  expect((await t.mill.enqueue(digest, 3, LIVE)).outcome).toBe('inserted')
})

test('a call with scope record throttles its key only for the window of the kind', async () => {
  await using t = await manualSetup()
  const digest = defineJob('digest', { input, dedup: { key, throttle: '10s' } })
  const { id } = await t.mill.enqueue(digest, 1, RECORD)
  expect(await t.mill.enqueue(digest, 2)).toMatchObject({ id, outcome: 'kept' })
  t.clock.advance(10_000)
  expect((await t.mill.enqueue(digest, 3)).outcome).toBe('inserted')
})

test('a call with another scope replaces the waiting job of a kind with scope record', async () => {
  await using t = await manualSetup()
  const once = defineJob('once', { input, ...RECORD })
  const { id } = await t.mill.enqueue(once, 1)
  await t.mill.enqueue(once, 2, { dedup: { scope: 'pending', due: 'new' }, delay: '5s' })
  expect([(await t.mill.jobs.get(id))?.input, await dueOf(t, id)]).toEqual([2, 5])
})

test.each([
  ['handler', '1s', 1],
  ['handler', '1h', 3_600],
  ['step', '1s', 1],
  ['step', '1h', 3_600],
] as const)('a job whose %s is in backoff is moved to %s', async (where, delay, due) => {
  await using t = await manualSetup()
  const backoff = { type: 'fixed', base: '10m', jitter: 0 } as const
  const flaky = defineJob('flaky', { input, retry: { backoff } })
  const inputs: number[] = []
  const work = (n: number): void => {
    if (inputs.push(n) === 1) throw new Error('not yet')
  }
  const runDueJobs = (): Promise<unknown> =>
    t.mill
      .worker()
      .handle(flaky, (n, run) => (where === 'step' ? run.step('work', () => work(n)) : work(n)))
      .run({ until: 'idle' })
  const { id } = await t.mill.enqueue(flaky, 1, PENDING)
  await runDueJobs()
  expect(await t.mill.enqueue(flaky, 2, { dedup: MOVE, delay })).toMatchObject({ id })
  expect(await dueOf(t, id)).toBe(due)
  t.clock.advance(due * 1_000)
  await runDueJobs()
  expect(inputs).toEqual([1, 2])
})

test('a suspended workflow is not moved: the call creates a job beside it', async () => {
  await using t = await manualSetup()
  await t.mill
    .worker()
    .handle(plain, (_n, run) => run.sleep('nap', '1d'))
    .start()
  const { id } = await t.mill.enqueue(plain, 1, PENDING)
  await until(async () => (await t.mill.jobs.list({ waiting: 'suspended' }).page()).items.length)
  expect(await t.mill.enqueue(plain, 2, { dedup: { ...MOVE, scope: 'live' } })).toMatchObject({
    id,
    outcome: 'kept',
  })
  const next = await t.mill.enqueue(plain, 3, { dedup: MOVE, delay: '5s' })
  expect([next.outcome, await dueOf(t, id)]).toEqual(['inserted', 86_400])
})

test('a sleeping worker skips the old time of a postponed job, and wakes for one that is moved up', async () => {
  await using t = await manualSetup()
  const inputs: number[] = []
  await t.mill.enqueue(plain, 1, { dedup: key, delay: '1s' })
  await t.mill
    .worker()
    .handle(plain, (n) => void inputs.push(n))
    .start()
  await t.mill.enqueue(plain, 2, { dedup: MOVE, delay: '1h' })
  await t.mill.enqueue(plain, 0, { delay: '2s' })
  t.clock.advance(2_000)
  await until(() => inputs.length === 1)
  await t.mill.enqueue(plain, 3, { dedup: MOVE })
  await until(() => inputs.length === 2)
  expect(inputs).toEqual([0, 3])
})

test.each([
  ['record', 'pending', 'replaced'],
  ['pending', 'record', 'kept'],
  ['pending', 'live', 'replaced'],
  ['live', 'record', 'kept'],
] as const)(
  'while a transaction has enqueued with scope %s, one with scope %s waits and finds its job',
  async (first, second, outcome) => {
    await using t = await setup()
    const [one, two] = [await t.session(), await t.session()]
    await Promise.all([one.query('begin'), two.query('begin')])
    const { id } = await t.mill.in(one).enqueue(plain, 1, { dedup: { key, scope: first } })
    const waiting = t.mill.in(two).enqueue(plain, 2, { dedup: { key, scope: second } })
    await untilBlocked(t.sql)
    await one.query('commit')
    expect(await waiting).toMatchObject({ id, outcome })
    await two.query('commit')
  },
)

test('clients that mix all rules create one job for each key, with the input and time of one call', async () => {
  // On the real clock, because a call that waits too long for a lock is retried after a pause.
  await using t = await setup()
  await using second = await setup({ schema: t.schema })
  await using third = await setup({ schema: t.schema })
  const later = Date.UTC(2999, 0)
  const calls = Array.from({ length: 240 }, (_, n) => {
    const mill = [t, second, third][n % 3]?.mill ?? t.mill
    const options = (index: number): EnqueueOptions => ({
      at: new Date(later + n + 1),
      dedup:
        n % 7 === 0
          ? { key: `k${index % 4}`, scope: 'record' }
          : { key: `k${index % 4}`, scope: n % 7 < 4 ? 'live' : 'pending', due: 'new' },
    })
    return n % 20 === 0
      ? mill.enqueueMany(plain, [n + 1, n + 1, n + 1], (_input, index) => options(3 - index))
      : mill.enqueue(plain, n + 1, options(n))
  })
  const results = (await Promise.all(calls)).flat()
  const inserted = results.filter(({ outcome }) => outcome === 'inserted')
  expect(inserted).toHaveLength(4)
  for (const { id } of inserted) {
    const job = await t.mill.jobs.get(plain, id)
    expect(job).toMatchObject({ dueAt: new Date(later + (job?.input ?? 0)) })
  }
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('a schedule stores the rule, and fires with it', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(plain, 1, { dedup: key })
  await t.mill.schedule('move', { every: '1h', kind: plain, input: 2, dedup: MOVE })
  t.clock.advance(5_000)
  expect(await t.mill.schedules.runNow('move')).toMatchObject({ id, outcome: 'replaced' })
  expect(await dueOf(t, id)).toBe(5)
})

test('run.enqueue takes a rule', async () => {
  await using t = await setup()
  const parent = defineJob('parent')
  await t.mill.jobs.cancel((await t.mill.enqueue(plain, 1, { dedup: key })).id)
  await t.mill
    .worker()
    .handle(parent, (_input, run) => run.enqueue(plain, 2, RECORD))
    .start()
  await t.mill.jobs.wait((await t.mill.enqueue(parent)).id)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 2, ready: 0 })
})
