import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Runner } from '../../../src/database/connections/executor.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { createReplicas } from '../../../src/worker/claim/loop/replicas.ts'
import { createSlots } from '../../../src/worker/claim/capacity/slots.ts'
import { createWakeup } from '../../../src/worker/claim/loop/wakeup.ts'
import { executorOn } from '../../support/executor.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const mail = defineJob('mail', { input: typed<number>() })
const other = defineJob('other')
const WORKERS = 8

/** Workers that know each other, as after their first lost races. */
async function setupReplicas(
  { mill, clock, sql, schema }: ManualSetup,
  handler: (n: number) => unknown,
  { dead = 0, concurrency = 1 } = {},
) {
  using sent = watchStatements(schema)
  const workers = Array.from({ length: WORKERS }, () =>
    mill.worker({ concurrency, ahead: 0 }).handle(mail, async (n) => void (await handler(n))),
  )
  await Promise.all(workers.map((worker) => worker.start()))
  await until(async () => (await sql.query('select from workers')).rowCount === WORKERS)
  await sql.query(
    `insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds)
     select 'dead ' || n, started_at, seen_at, 1, 0, queues, kinds from (select * from workers limit 1) w, generate_series(1, $1) n`,
    [dead],
  )
  // Nobody handles this kind, so every claim after its notification is empty.
  await until(async () => {
    clock.advance(1)
    await mill.enqueue(other)
    return sent.count('worker_replicas') === WORKERS
  })
  await sent.quiet()
  return workers
}

/** Enqueues in a transaction, so that no worker of the client starts the job directly. */
async function enqueueInTransaction(
  { mill, sql: tx, clock }: ManualSetup,
  count = 1,
): Promise<void> {
  clock.advance(1)
  await tx.query('begin')
  await mill.in(tx).enqueueMany(
    mail,
    Array.from({ length: count }, (_, n) => n),
  )
  await tx.query('commit')
}

test('one of many replicas claims a new job', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  let ran = 0
  await setupReplicas(t, () => void (ran += 1), { concurrency: 5 })
  using sent = watchStatements(t.schema)
  for (let job = 1; job <= 3; job += 1) {
    await enqueueInTransaction(t)
    await until(() => ran === job)
  }
  await sent.quiet()
  expect(sent.count('claim_jobs')).toBe(3)
})

test('replicas do not check for new jobs of a queue at its limit', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  await t.mill.queues.limit('default', { rate: { limit: 1, per: '1h' } })
  await setupReplicas(t, () => undefined)
  using sent = watchStatements(t.schema)
  for (let job = 0; job < 30; job += 1) {
    await enqueueInTransaction(t)
    await sent.quiet()
    t.clock.advance(1_000)
  }
  // A worker checks until it has found the limit exhausted.
  expect(sent.count('next_due_by_queue')).toBeLessThan(5 * WORKERS)
})

/** Replicas on a queue with serial keys. Returns a function that enqueues a job for each of some new keys. */
async function serialReplicas(...[t, ...rest]: Parameters<typeof setupReplicas>) {
  await t.mill.queues.limit('default', { perGroup: { concurrency: 1 } })
  await setupReplicas(t, ...rest)
  const keyed = defineJob('mail', { input: typed<number>(), group: String })
  return (...keys: number[]) => {
    t.clock.advance(1)
    return t.mill.enqueueMany(keyed, keys)
  }
}

test('a job of a new serial key costs replicas one claim', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  let ran = 0
  const enqueue = await serialReplicas(t, () => void (ran += 1), { concurrency: 5 })
  using sent = watchStatements(t.schema)
  for (let job = 1; job <= 10; job += 1) {
    await enqueue(job)
    await until(() => ran === job)
    await sent.quiet(50)
  }
  t.clock.advance(900)
  await sent.quiet()
  expect(sent.count('claim_limited_jobs')).toBeLessThanOrEqual(12)
})

test('groups that were left to a full worker start at once', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  using runs = gate()
  const enqueue = await serialReplicas(t, (n) => runs.enter(String(n)))
  await enqueue(1, 2, 3, 4)
  await until(() => runs.now === 4)
  for (let job = 5; job <= WORKERS; job += 1) {
    await enqueue(job)
    await until(() => runs.now === job)
  }
  expect(runs.names).toHaveLength(WORKERS)
})

test(
  'a group that was left to a dead worker starts within a second',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using sent = watchStatements(t.schema)
    let ran = 0
    const enqueue = await serialReplicas(t, () => void (ran += 1), { dead: 5_000 })
    await enqueue(1)
    await sent.quiet()
    t.clock.advance(900)
    await until(() => ran === 1)
    expect(ran).toBe(1)
  },
)

test(
  'a worker that cannot take all jobs wakes the others at once',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using runs = gate()
    await setupReplicas(t, (n) => runs.enter(String(n)))
    await enqueueInTransaction(t, WORKERS)
    await until(() => runs.now === WORKERS)
    expect(runs.names).toHaveLength(WORKERS)
  },
)

test(
  'no job is left to a worker that is paused or has other queues, and none by it',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    let ran = 0
    const [first, second, moved] = await setupReplicas(t, () => void (ran += 1), { concurrency: 5 })
    moved?.set({ queues: ['new'] })
    await Promise.all([first?.pause(), second?.pause()])
    for (let job = 1; job <= 20; job += 1) {
      await enqueueInTransaction(t)
      await t.mill.enqueueMany(mail, [1, 2], { queue: 'new' })
      await until(() => ran === 3 * job)
    }
    expect(ran).toBe(60)
  },
)

test(
  'a job that was left to a dead worker starts within a second',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using sent = watchStatements(t.schema)
    let ran = 0
    await setupReplicas(t, () => void (ran += 1), { dead: 5_000 })
    await enqueueInTransaction(t)
    await sent.quiet()
    t.clock.advance(900)
    await until(() => ran === 1)
    expect(ran).toBe(1)
  },
)

test.each([
  ['announced', 2_000],
  ['found by polling', 31_000],
])(
  'delayed jobs that are %s start on time, with few claims',
  { tags: ['slow'] },
  async (_how, delay) => {
    await using t = await manualSetup()
    let ran = 0
    await setupReplicas(t, () => void (ran += 1), { concurrency: 5 })
    using sent = watchStatements(t.schema)
    const JOBS = 8
    for (let job = 0; job < JOBS; job += 1)
      await t.mill.enqueue(mail, job, { delay: delay + 20 * job })
    await sent.quiet()
    t.clock.advance(delay - 20)
    await sent.quiet()
    const before = sent.count('claim_jobs')
    for (let job = 1; job <= JOBS; job += 1) {
      t.clock.advance(20)
      await until(() => ran === job)
      await sent.quiet(50)
    }
    expect(sent.count('claim_jobs') - before).toBeGreaterThan(0)
    expect(sent.count('claim_jobs') - before).toBeLessThanOrEqual(WORKERS + 3 * JOBS)
  },
)

test(
  'occasional notifications do not postpone the check for a job of a dead worker',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using sent = watchStatements(t.schema)
    let ran = 0
    await setupReplicas(t, () => void (ran += 1), { dead: 5_000 })
    // After these the workers sleep until their next poll.
    for (let second = 0; second < 3; second += 1) {
      t.clock.advance(1_000)
      await sent.quiet()
    }
    for (let job = 0; job < 3; job += 1) {
      await enqueueInTransaction(t)
      await sent.quiet(50)
      t.clock.advance(300)
    }
    await until(() => ran > 0)
    expect(ran).toBeGreaterThan(0)
  },
)

test(
  'a delayed job that was left to a dead worker starts within a second',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using sent = watchStatements(t.schema)
    let ran = 0
    await setupReplicas(t, () => void (ran += 1), { dead: 5_000 })
    await t.mill.enqueue(mail, 1, { delay: 500 })
    await sent.quiet()
    t.clock.advance(500 + 900)
    await until(() => ran === 1)
    expect(ran).toBe(1)
  },
)

test(
  'a worker that is full when its delayed job is due wakes the others',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using sent = watchStatements(t.schema)
    using runs = gate()
    await setupReplicas(t, (n) => runs.enter(String(n)))
    for (let job = 0; job < WORKERS; job += 1)
      await t.mill.enqueue(mail, job, { delay: 100 + 20 * job })
    await sent.quiet()
    t.clock.advance(80)
    for (let job = 1; job <= WORKERS; job += 1) {
      t.clock.advance(20)
      await until(() => runs.now === job)
      await sent.quiet(50)
    }
    expect(runs.names).toHaveLength(WORKERS)
  },
)

test('further notifications postpone a check, but not beyond its max delay', () => {
  const clock = createManualClock(NOON)
  const wakeup = createWakeup({
    clock,
    slots: createSlots({ concurrency: 1, kinds: new Map(), queueCaps: new Map() }),
  })
  const checkedAfter = (maxMs: number): number => {
    const start = clock.now()
    for (wakeup.markIdle(); wakeup.isIdle; clock.advance(100)) wakeup.checkAfter({ ms: 500, maxMs })
    return clock.now() - start
  }
  expect([checkedAfter(4_000), checkedAfter(500)]).toEqual([4_000, 500])
})

test('exactly one replica is responsible for a notification, and each for about the same share', async () => {
  await using t = await manualSetup()
  const names = ['a', 'b', 'c', 'd', 'e']
  await t.sql.query(
    `insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds)
     select name, $2, $2, 1, 0, '{}', case when name = 'unlike' then '{"x":null}' else '{}' end::json from unnest($1::text[]) name`,
    [[...names, 'unlike'], new Date(NOON)],
  )
  const clock = createManualClock(NOON)
  await using executor = await executorOn(t, clock)
  const lane = executor.lane('maintenance')
  const all = names.map((worker) =>
    createReplicas({
      worker,
      clock,
      lane,
      isListening: () => true,
      random: () => 0,
      onFailure: () => undefined,
    }),
  )
  const responsible = (dueAt: number) =>
    names.filter((_, index) => all[index]?.delayFor({ type: 'due', queue: 'q', dueAt }) === null)
  expect(responsible(NOON)).toEqual(names)
  for (const replicas of all) replicas.handled({ isFull: false, jobs: 0 })
  await until(() => responsible(NOON).length === 1)

  const firsts = Array.from({ length: 1_000 }, (_, index) => responsible(NOON + 50 * index))
  expect(firsts.filter(({ length }) => length !== 1)).toEqual([])
  for (const name of names)
    expect(firsts.filter(([first]) => first === name).length).toBeGreaterThan(150)

  for (const replicas of all) replicas.exclude({ type: 'stopping', worker: 'a' })
  const rest = Array.from({ length: 100 }, (_, index) =>
    responsible(NOON + index).filter((name) => name !== 'a'),
  )
  expect(rest.filter(({ length }) => length !== 1)).toEqual([])
})

/** One worker among so many others that it ranks first for none of the tests' times. */
async function lastOfMany(t: ManualSetup, lane: Runner) {
  await t.sql.query(
    `insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds)
     select 'worker ' || n, $1, $1, 1, 0, '{}', '{}' from generate_series(1, 1000) n`,
    [new Date(NOON)],
  )
  const options = {
    clock: t.clock,
    lane,
    isListening: () => true,
    random: () => 0,
    onFailure: () => undefined,
  }
  const replicas = createReplicas({ ...options, worker: 'worker 1' })
  replicas.delayFor({ type: 'due', queue: 'q', dueAt: NOON })
  replicas.handled({ isFull: false, jobs: 0 })
  await until(() => replicas.checkTimeForNext(NOON + 3_600_000) !== null)
  return replicas
}

test('a worker that has claimed a job wakes for the next one, also after an empty claim in between', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const replicas = await lastOfMany(t, executor.lane('maintenance'))
  replicas.handled({ isFull: true, jobs: 1 })
  replicas.handled({ isFull: false, jobs: 0 })
  expect(replicas.checkTimeForNext(NOON + 1_000)).toBeNull()
  expect(replicas.checkTimeForNext(NOON + 2_000)).toBe(NOON + 2_500)
})

test(
  'a worker that becomes full notifies the others, even if it was not responsible',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await using executor = await executorOn(t, t.clock)
    const replicas = await lastOfMany(t, executor.lane('maintenance'))
    using sent = watchStatements(t.schema)
    replicas.handled({ isFull: true, jobs: 1 })
    t.clock.advance(6_000)
    replicas.handled({ isFull: true, jobs: 1 })
    await sent.quiet()
    expect(sent.count('announce_worker')).toBe(1)
  },
)
