import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { createEnqueuer } from '../../../src/jobs/enqueue/enqueuer.ts'
import { createFireLoop } from '../../../src/schedules/fire/fire-loop.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { executorOn } from '../../support/executor.ts'
import {
  assertEachJobInOneTable,
  countRows,
  manualSetup,
  NEVER_MS,
  NOON,
} from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { until } from '../../support/until.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from './fired.ts'

const MINUTE = 60_000
const hintUntil = (): string => '-infinity'
const input = typed<{ n: number }>()

/** The journal entries of merged fires, by time. */
async function mergedFires({ sql }: ManualSetup): Promise<readonly object[]> {
  const { rows } = await sql.query<object>(
    `select decision, (extract(epoch from boundary) * 1000)::float8 as boundary from journal
     where schedule = 's' order by boundary`,
  )
  return rows
}

async function advanceTo(t: ManualSetup, minute: number, names = ['s']): Promise<void> {
  t.clock.advance(NOON + minute * MINUTE - t.clock.now())
  await until(async () => {
    // A worker that has read the schedule during the previous fire pauses before it tries again.
    t.clock.advance(5)
    const next = await Promise.all(names.map((name) => nextOf(t.mill, name)))
    return next.every((at) => at === NOON + (minute + 1) * MINUTE)
  })
}

test('fires with a dedup key are merged into the waiting job, and its journal says for which time', async () => {
  await using t = await manualSetup()
  const sum = defineJob('sum', { input, dedup: 'k' })
  const { id } = await t.mill.enqueue(sum, { n: 1 })
  await t.mill.schedule('s', { every: '1m', kind: sum, input: { n: 2 }, overlap: 'allow' })
  await startUnrelatedWorker(t.mill)
  await advanceTo(t, 1)
  await advanceTo(t, 2)
  expect(await t.mill.jobs.get(id)).toMatchObject({ input: { n: 2 }, schedule: null })
  expect(await mergedFires(t)).toEqual([
    { decision: 'replace', boundary: NOON + MINUTE },
    { decision: 'replace', boundary: NOON + 2 * MINUTE },
  ])
  expect(await t.mill.schedules.list()).toMatchObject([
    { lastJobId: id, lastFireAt: new Date(NOON + 2 * MINUTE) },
  ])
  expect((await countRows(t.sql, t.schema)).jobs).toBe(1)
})

test(
  'the first fire with a dedup key creates a job, and later ones are merged into it',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const keep = defineJob('keep', { input, merge: 'keep' })
    await t.mill.schedule('s', { every: '1m', kind: keep, input: { n: 1 }, dedup: 'k' })
    await startUnrelatedWorker(t.mill)
    for (const minute of [1, 2, 3]) await advanceTo(t, minute)
    expect(await boundariesOf(t.mill, 's')).toEqual([NOON + MINUTE])
    expect(await mergedFires(t)).toMatchObject([{ decision: 'keep' }, { decision: 'keep' }])
  },
)

test('each missed fire with a dedup key is merged once', async () => {
  await using t = await manualSetup()
  const log = defineJob('log', {
    input: typed<{ n: number }[]>(),
    dedup: 'k',
    merge: (existing, incoming) => ({ input: [...existing.input, ...incoming.input] }),
  })
  await t.mill.schedule('s', { every: '1m', kind: log, input: [{ n: 1 }], catchUp: { all: 9 } })
  t.clock.advance(4 * MINUTE)
  await using worker = t.mill.worker().handle(log, () => undefined)
  await t.mill.queues.pause('default')
  await worker.start()
  await until(async () => (await nextOf(t.mill, 's')) === NOON + 5 * MINUTE)
  const { items } = await t.mill.jobs.list({ kind: log }).page()
  expect(items).toMatchObject([{ input: [{ n: 1 }, { n: 1 }, { n: 1 }, { n: 1 }] }])
  expect(await mergedFires(t)).toHaveLength(3)
})

test(
  'a kind with a merge function is only fired by workers that handle it',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const sum = defineJob('sum', {
      input,
      dedup: 'k',
      merge: (existing, incoming) => ({ input: { n: existing.input.n + incoming.input.n } }),
    })
    await t.mill.queues.pause('default')
    const { id } = await t.mill.enqueue(sum, { n: 1 })
    await t.mill.schedule('s', { every: '1m', kind: sum, input: { n: 2 } })
    await t.mill.schedule('beside', { every: '1m', kind: defineJob('beside'), overlap: 'allow' })
    await startUnrelatedWorker(t.mill)
    t.clock.advance(MINUTE)
    await until(async () => (await boundariesOf(t.mill, 'beside')).length === 1)
    expect(await nextOf(t.mill, 's')).toBe(NOON + MINUTE)
    await using worker = t.mill.worker().handle(sum, () => undefined)
    await worker.start()
    await until(async () => (await nextOf(t.mill, 's')) === NOON + 2 * MINUTE)
    expect(await t.mill.jobs.get(id)).toMatchObject({ input: { n: 3 } })
    // With runNow it is merged by the client that registered it.
    expect(await t.mill.schedules.runNow('s')).toMatchObject({ id, outcome: 'merged' })
    expect(await t.mill.jobs.get(id)).toMatchObject({ input: { n: 5 } })
    await using elsewhere = await manualSetup({ schema: t.schema })
    const alone = await elsewhere.mill.schedules.runNow('s')
    expect(alone).toMatchObject({ outcome: 'inserted', id: alone.asked })
  },
)

test(
  'if a merge function throws, the fire creates a job of its own, and the error is logged',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using logged = notices(t.schema)
    const picky = defineJob('picky', {
      input,
      dedup: 'k',
      merge: () => {
        throw new Error('not those two')
      },
    })
    await t.mill.queues.pause('default')
    await t.mill.enqueue(picky, { n: 1 })
    await t.mill.schedule('s', { every: '1m', kind: picky, input: { n: 2 } })
    await using worker = t.mill.worker().handle(picky, () => undefined)
    await worker.start()
    t.clock.advance(MINUTE)
    await until(async () => (await boundariesOf(t.mill, 's')).length === 1)
    expect(logged.messages.some((message) => message.includes('merge function'))).toBe(true)
    await expect(t.mill.schedules.runNow('s')).rejects.toThrow('not those two')
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test(
  "with scope: 'live' a schedule creates no second job while the first one runs",
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const live = defineJob('live', { input, lease: '1h', dedup: { key: 'k', scope: 'live' } })
    await t.mill.schedule('s', { every: '1m', kind: live, input: { n: 1 } })
    await startUnrelatedWorker(t.mill)
    await advanceTo(t, 1)
    const [running] = await t.mill.claim({ kinds: [live] })
    await advanceTo(t, 2)
    expect(await boundariesOf(t.mill, 's')).toEqual([NOON + MINUTE])
    expect(await t.mill.schedules.list()).toMatchObject([{ lastJobId: running?.id }])
    await running?.complete()
    await advanceTo(t, 3)
    expect(await boundariesOf(t.mill, 's')).toEqual([NOON + MINUTE, NOON + 3 * MINUTE])
  },
)

test('throttle and debounce apply to fires as to enqueued jobs', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const throttled = defineJob('throttled', { input, dedup: { key: 'k', throttle: '150s' } })
  const debounced = defineJob('debounced', { input, dedup: { key: 'k', debounce: '10m' } })
  await t.mill.schedule('t', { every: '1m', kind: throttled, input: { n: 1 } })
  await t.mill.schedule('s', { every: '1m', kind: debounced, input: { n: 1 } })
  await startUnrelatedWorker(t.mill)
  for (const minute of [1, 2, 3, 4]) await advanceTo(t, minute, ['s', 't'])
  expect(await boundariesOf(t.mill, 't')).toEqual([NOON + MINUTE, NOON + 4 * MINUTE])
  const { items } = await t.mill.jobs.list({ schedule: 's' }).page()
  const dueMinutes = items.map(
    (job) => 'dueAt' in job && Math.floor((Number(job.dueAt) - NOON) / MINUTE),
  )
  expect(dueMinutes).toEqual([14])
})

test(
  'a dedup key that is locked by an open transaction delays only its own schedule',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const sum = defineJob('sum', { input, dedup: 'k' })
    await t.mill.schedule('a held one', { every: '1m', kind: sum, input: { n: 1 } })
    await t.mill.schedule('s', { every: '1m', kind: sum, input: { n: 1 }, dedup: 'other' })
    await t.mill.schedule('plain', { every: '1m', kind: defineJob('plain'), overlap: 'allow' })
    const other = await t.session()
    await other.query('begin')
    await t.mill.in(other).enqueue(sum, { n: 0 })
    await startUnrelatedWorker(t.mill)
    t.clock.advance(MINUTE)
    await untilBlocked(t.sql)
    await until(async () => (await boundariesOf(t.mill, 'plain')).length === 1)
    // After a second the worker gives up the lock request.
    await until(async () => (await boundariesOf(t.mill, 's')).length === 1)
    await other.query('commit')
    await until(async () => {
      t.clock.advance(1_000)
      return (await nextOf(t.mill, 'a held one')) === NOON + 2 * MINUTE
    })
    const { items } = await t.mill.jobs.list({ kind: sum, dedupKey: 'k' }).page()
    expect(items).toMatchObject([{ input: { n: 1 } }])
  },
)

test(
  'while an open transaction locks the key of many schedules, those without a key fire in time',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup({ timeoutMs: NEVER_MS })
    const sum = defineJob('sum', { input, dedup: 'k' })
    const names = ['one', 'two', 'three', 'four', 'five', 'six']
    for (const name of names) {
      await t.mill.schedule(name, { every: '1m', kind: sum, input: { n: 1 } })
    }
    await t.mill.schedule('plain', { every: '1m', kind: defineJob('plain'), overlap: 'allow' })
    // Without their lock timeout, the fires with a key wait until the commit.
    await t.sql.query(`
    create function wait_forever() returns trigger language plpgsql as
      'begin set local lock_timeout = 0; return null; end';
    create trigger wait_forever after update on schedules execute function wait_forever()`)
    const other = await t.session()
    await other.query('begin')
    await t.mill.in(other).enqueue(sum, { n: 0 })
    await startUnrelatedWorker(t.mill)
    t.clock.advance(MINUTE)
    await untilBlocked(t.sql)
    t.clock.advance(MINUTE)
    await until(async () => (await boundariesOf(t.mill, 'plain')).length === 2)
    await other.query('commit')
    await until(async () => {
      t.clock.advance(1_000)
      const next = await Promise.all(names.map((name) => nextOf(t.mill, name)))
      return next.every((at) => at === NOON + 3 * MINUTE)
    })
  },
)

test(
  'a keyed schedule with a cron pattern that this release cannot read delays no later one',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const sum = defineJob('sum', { input, dedup: 'k' })
    await t.mill.schedule('odd', { cron: '1 * * * *', kind: sum, input: { n: 1 } })
    await t.mill.schedule('even', { cron: '2 * * * *', kind: sum, input: { n: 1 } })
    await t.sql.query(`update schedules set cron = 'of a later release' where schedule = 'odd'`)
    await startUnrelatedWorker(t.mill)
    t.clock.advance(MINUTE)
    await until(async () => {
      t.clock.advance(1_000)
      return (await boundariesOf(t.mill, 'even')).length === 1
    })
  },
)

test(
  'a hundred schedules with a locked key do not keep others from firing',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const sum = defineJob('sum', { input, dedup: { key: 'k', scope: 'live' } })
    const plain = defineJob('plain')
    const names = Array.from({ length: 110 }, (_, index) => `keyed ${index}`)
    for (const name of names) {
      await t.mill.schedule(name, { every: '1m', kind: sum, input: { n: 1 } })
    }
    await t.mill.schedule('s', { every: '1m', kind: plain, overlap: 'allow' })
    const held = await t.session()
    await held.query('begin')
    await t.mill.in(held).enqueue(sum, { n: 0 })
    const worker = await startUnrelatedWorker(t.mill)
    t.clock.advance(MINUTE)
    await until(async () => (await boundariesOf(t.mill, 's')).length === 1)
    await held.query('rollback')
    await worker.stop()
  },
)

test.each([{}, { dedup: 'k' }])(
  'with a clock that may be two hours ahead no fire is early, and none is missed: %j',
  { tags: ['slow'] },
  async (key) => {
    await using t = await manualSetup()
    await t.mill.schedule('s', {
      every: '1m',
      kind: defineJob('plain', { input }),
      input: { n: 1 },
      overlap: 'dedup' in key ? undefined : 'allow',
      ...key,
    })
    const ahead = 120 * MINUTE
    await using own = await executorOn(t, createManualClock(NOON + MINUTE + ahead))
    const executor = { ...own, aheadMs: () => ahead }
    const { enqueueOn: write } = createEnqueuer({
      executor,
      maxPayload: 1_000,
      hintUntil,
    })
    const firing = createFireLoop({
      executor,
      lane: own.lane('maintenance'),
      notifier: { subscribe: () => () => undefined, isListening: true },
      hintUntil,
      write,
      writeMany: () => Promise.reject(new Error('a single schedule is fired alone')),
      kinds: new Map(),
      onFailure: () => undefined,
    })
    const running = firing.run()
    await until(async () => (await boundariesOf(t.mill, 's')).length > 0)
    expect(await boundariesOf(t.mill, 's')).toEqual([NOON + MINUTE])
    expect(await nextOf(t.mill, 's')).toBe(NOON + 2 * MINUTE)
    firing.stop()
    await running
  },
)
