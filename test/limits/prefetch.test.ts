import { expect, test } from 'vitest'
import { joinQueue } from '../../src/core/stored-queue.ts'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { defineJob, RateLimited, typed } from '../../src/index.ts'
import type { Mill, QueueLimits, WorkerOptions } from '../../src/index.ts'
import { untilBlocked } from '../support/blocked.ts'
import { assertRunsRecordedOnce } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { countOf, heldRuns, manualReplicas, range, SLOW } from './replicas.ts'
import type { HeldRuns, ManualReplicas } from './replicas.ts'

const KEYS = 30
const JOBS = 3 * KEYS
const SLOTS = 2
const AHEAD = 8
// These runs end at once, so the worker expects short ones.
const QUICK = 2
const SERIAL = { perGroup: { concurrency: 1 } }
const RATE = { limit: 1_000, per: '1s', burst: 1_000 } as const

const keyOf = (n: number): string => String(n % KEYS).padStart(2, '0')
const order = defineJob('order', { input: typed<number>(), queue: 'api', group: keyOf })
const call = defineJob('call', { queue: 'api' })

interface Backlog extends ManualReplicas {
  readonly runs: HeldRuns
  leases(): Promise<number>
}

async function backlog(limits: QueueLimits = SERIAL): Promise<Backlog> {
  const t = await manualReplicas()
  const runs = heldRuns()
  await t.mill.queues.limit('api', limits)
  await t.mill.enqueueMany(order, range(JOBS))
  return {
    ...t,
    runs,
    leases: () => countOf(t.sql, `leases where kind = 'order'`),
    [Symbol.asyncDispose]() {
      runs.endAll()
      return t.close()
    },
  }
}

/** Starts a worker whose slots are taken by runs that do not end. */
async function startStuck(t: Backlog, options: WorkerOptions = {}, mill = t.mill) {
  const worker = mill
    .worker({ concurrency: SLOTS, ahead: AHEAD, ...options })
    .handle(order, (n) => t.runs.hold(String(n)))
  await worker.start()
  await until(() => t.runs.running.length === SLOTS)
  if (mill === t.mill) await t.listening(1)
  await t.idle()
  for (const _ of range(QUICK)) t.runs.end()
  await t.completed(QUICK)
  await until(() => t.runs.running.length === SLOTS)
  await t.idle()
  return worker
}

async function startPrefetching(t: Backlog, mill = t.mill) {
  const worker = await startStuck(t, {}, mill)
  expect(await t.leases()).toBeGreaterThan(SLOTS + AHEAD / 2)
  return worker
}

/** Returns a function by which another client puts the queue, or a group, on hold. */
async function prepareHold(t: Backlog, scope: { group?: string } = {}) {
  await t.mill.enqueue(call, undefined, scope)
  const [job] = await (await t.join()).claim({ kinds: [call] })
  return () => job?.retry({ error: new RateLimited('1h') })
}

function misordered(started: readonly string[]): readonly number[] {
  const all = started.map(Number)
  return all.filter((n, index) => n >= KEYS && !all.slice(0, index).includes(n - KEYS))
}

test('a worker prefetches one job of each serial key, and the keys take turns', SLOW, async () => {
  await using t = await backlog()
  await startPrefetching(t)
  expect(await countOf(t.sql, '(select distinct queue from leases) keys')).toBe(await t.leases())
  t.runs.endAll()
  await t.completed(JOBS)
  expect(misordered(t.runs.started)).toEqual([])
  expect(new Set(t.runs.started.slice(0, KEYS).map(Number).map(keyOf)).size).toBe(KEYS)
})

test.each([
  { what: 'ahead: 0', limits: SERIAL, ahead: 0 },
  { what: 'a concurrency of the queue', limits: { ...SERIAL, concurrency: 100 } },
  { what: 'a rate of the queue', limits: { ...SERIAL, rate: RATE } },
  { what: 'a rate of each group', limits: { perGroup: { concurrency: 1, rate: RATE } } },
])('nothing is prefetched with $what', SLOW, async ({ limits, ahead = AHEAD }) => {
  await using t = await backlog(limits)
  await startStuck(t, { ahead })
  expect(await t.leases()).toBe(SLOTS)
})

test('the first claim after a lock timeout still prefetches', SLOW, async () => {
  await using t = await backlog()
  await startPrefetching(t)
  const session = await t.session()
  await session.query(`begin; select from queue_capacity('api', array['api'], now(), true)`)
  t.runs.endAll()
  await until(async () => (await t.leases()) === 0)
  await t.idle()
  await session.query('commit')
  await t.sql.query(`
    create table claims (claim int);
    create function note_claim() returns trigger language plpgsql set search_path from current as
      'begin insert into claims values (new.claim); return null; end';
    create trigger note_claim after insert on leases for each row execute function note_claim()`)
  await t.passUntil(() => countOf(t.sql, 'claims'), 1_000)
  const first = 'claims where claim = (select min(claim) from claims)'
  expect(await countOf(t.sql, first)).toBeGreaterThan(SLOTS)
})

test(
  'after a long wait for the lock, a worker uses up its jobs before it claims again',
  SLOW,
  async () => {
    await using t = await backlog()
    await t.sql.query(`alter function queue_capacity set lock_timeout = '1min'`)
    await startPrefetching(t)
    const session = await t.session()
    await session.query(`begin; select from queue_capacity('api', array['api'], now(), true)`)
    async function endRuns(count: number): Promise<void> {
      for (const _ of range(count)) {
        await until(() => t.runs.running.length > 0)
        t.runs.end()
      }
    }
    await endRuns(await t.leases())
    await untilBlocked(t.sql, 1)
    await until(async () => (await t.leases()) === 0)
    t.clock.advance(110)
    await session.query('select pg_sleep(0.11); commit')
    await until(() => t.runs.running.length === SLOTS)
    await t.idle()
    await endRuns((await t.leases()) - SLOTS)
    await t.idle()
    await until(async () => (await t.leases()) === SLOTS)
    t.runs.end()
    await until(async () => (await t.leases()) > SLOTS)
    expect(await t.leases()).toBeGreaterThan(AHEAD)
  },
)

test('nothing is prefetched without notifications', SLOW, async () => {
  await using t = await backlog()
  await startStuck(t, {}, await t.join({ wake: 'poll' }))
  expect(await t.leases()).toBe(SLOTS)
})

test('the job of a group with a rate of its own is not prefetched', SLOW, async () => {
  await using t = await backlog()
  await t.mill.queues.limit('api', { rate: RATE }, { group: '08' })
  await startStuck(t)
  expect(await countOf(t.sql, `leases where queue like '%08'`)).toBe(0)
  t.runs.endAll()
  await t.completed(JOBS)
})

test('a job that one crash would end is neither prefetched nor overtaken', SLOW, async () => {
  await using t = await backlog()
  await t.sql.query(`update ready set failures = 1000 where queue like '%06'`)
  await startStuck(t)
  expect(await t.leases()).toBe(6 - QUICK)
  expect(await countOf(t.sql, `ready where reason = 'release'`)).toBe(0)
  t.runs.endAll()
  await t.completed(JOBS)
  expect(misordered(t.runs.started)).toEqual([])
})

test.each<[string, (mill: Mill) => Promise<unknown>]>([
  ['a pause', (mill) => mill.queues.pause('api')],
  ['a new concurrency', (mill) => mill.queues.limit('api', { ...SERIAL, concurrency: 1 })],
  ['a new rate', (mill) => mill.queues.limit('api', { ...SERIAL, rate: RATE })],
])('prefetched jobs go back after %s', SLOW, async (_what, change) => {
  await using t = await backlog()
  await startPrefetching(t)
  await change(await t.join())
  await until(async () => (await t.leases()) === SLOTS)
  await t.idle()
  expect(await t.leases()).toBe(SLOTS)
})

test('prefetched jobs do not exceed a lowered concurrency of their groups', SLOW, async () => {
  await using t = await backlog({ perGroup: { concurrency: 3 } })
  await startStuck(t, { ahead: JOBS })
  const crowded = '(select from leases group by queue having count(*) > 1) keys'
  expect(await countOf(t.sql, crowded)).toBeGreaterThan(1)
  await (await t.join()).queues.limit('api', SERIAL)
  await until(async () => (await countOf(t.sql, crowded)) === 0)
})

test('no prefetched job starts in a hold that another client has set', async () => {
  await using t = await backlog()
  const hold = await prepareHold(t)
  await startPrefetching(t)
  await hold()
  await until(async () => (await t.leases()) === SLOTS)
  t.runs.endAll()
  await t.idle()
  expect(t.runs.started).toHaveLength(QUICK + SLOTS)
})

test('the hold of a group recalls only its own jobs', SLOW, async () => {
  await using t = await backlog({ perGroup: { concurrency: 2 } })
  const hold = await prepareHold(t, { group: '05' })
  await startPrefetching(t)
  await hold()
  await until(async () => (await countOf(t.sql, `leases where queue like '%05'`)) === 0)
  const { rows } = await t.sql.query(`select queue from ready where reason = 'release'`)
  expect(rows).toEqual([{ queue: joinQueue('api', '05') }])
})

test('a hold also recalls the jobs of a claim that is in flight', SLOW, async () => {
  await using t = await backlog()
  const hold = await prepareHold(t)
  await startPrefetching(t)
  await t.sql.query(`
    create function stop_here() returns trigger language plpgsql as
      'begin perform pg_advisory_xact_lock_shared(42); return null; end';
    create trigger stop_here after insert on leases for each row execute function stop_here()`)
  const session = await t.session()
  await session.query('begin; select pg_advisory_xact_lock(42)')
  t.runs.endAll()
  await untilBlocked(t.sql, 1)
  await hold()
  await t.statements.stalled()
  const before = t.runs.started.length
  await session.query('rollback')
  await t.idle()
  expect(t.runs.started).toHaveLength(before)
})

test('a hold that is written without a hint returns the prefetched jobs too', SLOW, async () => {
  await using t = await backlog()
  await startPrefetching(t)
  await t.sql.query(`update queue_limits set held_until = '2100-01-01'`)
  await expect.poll(() => countOf(t.sql, 'leases')).toBe(SLOTS)
})

test.each(['is stuck', 'stops'])(
  'another worker runs the prefetched jobs of one that %s, in the order of each key',
  SLOW,
  async (what) => {
    await using t = await backlog()
    const worker = await startPrefetching(t)
    const started = [...t.runs.started]
    const other = (await t.join()).worker().handle(order, (n) => void started.push(String(n)))
    await other.start()
    if (what === 'stops') void worker.stop()
    await t.pass(2_250, 250)
    await t.completed(JOBS - 3 * SLOTS)
    expect(misordered(started)).toEqual([])
    t.runs.endAll()
    await t.passUntil(async () => (await countOf(t.sql, 'finished')) === JOBS, 250)
    await assertRunsRecordedOnce(t.sql, t.schema)
  },
)

test(
  'the prefetched jobs of a lost worker keep their keys until they are recovered',
  SLOW,
  async () => {
    await using t = await backlog()
    // Its clock stands still, so it neither renews nor returns its jobs.
    await startPrefetching(t, await t.join({ clock: createManualClock(t.clock.now()) }))
    const keys = await t.leases()
    const started: number[] = []
    await t.mill
      .worker()
      .handle(order, (n) => void started.push(n))
      .start()
    await t.completed(JOBS - 3 * keys)
    await t.idle()
    expect(started).toHaveLength(JOBS - 3 * keys - QUICK)
    await t.passUntil(() => new Set(started).size === JOBS - QUICK, 5_000)
  },
)

test(
  'a job that returns while a claim waits for the lock is not overtaken in its key',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    await t.mill.queues.limit('api', SERIAL)
    await t.mill.enqueueMany(order, [0, KEYS])
    await t.sql.query(`alter function queue_capacity set lock_timeout = '1min'`)
    const [first] = await t.mill.claim({ kinds: [order] })
    const other = await t.join()
    await other.claim({ kinds: [order] })
    const session = await t.session()
    await session.query(`begin; select from queue_capacity('api', array['api'], now(), true)`)
    const claim = other.claim({ kinds: [order] })
    await untilBlocked(t.sql, 1)
    await first?.retry({ delay: 0 })
    await session.query('commit')
    expect(await claim).toEqual([])
    expect(await other.claim({ kinds: [order] })).toMatchObject([{ input: 0 }])
  },
)

test(
  'a new tenant waits for the prefetched jobs, not for the backlog of a large one',
  SLOW,
  async () => {
    await using t = await backlog({ perGroup: { concurrency: 50 } })
    await t.sql.query('update ready set queue = $1', [joinQueue('api', 'large')])
    await startPrefetching(t)
    await t.mill.enqueue(order, -1)
    await t.statements.quiet()
    t.runs.endAll()
    await t.completed(JOBS + 1)
    expect(t.runs.started.indexOf('-1')).toBeLessThanOrEqual(QUICK + SLOTS + AHEAD + 1)
  },
)
