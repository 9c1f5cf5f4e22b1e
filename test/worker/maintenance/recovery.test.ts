import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { createTrackedRuns } from '../../../src/worker/lease/tracked-runs.ts'
import { collect } from '../../support/collect.ts'
import { beforeEach } from '../../support/lane.ts'
import { insertLease, leaseAgain } from '../../support/leases.ts'
import { assertEachJobInOneTable, manualSetup, NOON, countRows, setup } from '../../support/mill.ts'
import { recovery } from '../../support/recovery.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })
const LINEAR = { backoff: { type: 'linear', baseMs: 7_000, jitter: 0 } }

test('a job whose lease expired waits for its own backoff, counts a failure, and its record names the lost worker', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const { mill, sql, schema } = bench
  const id = await insertLease(sql, { kind: 'visit', run: 3, failures: 1, options: LINEAR })
  await recovering.sweep()
  expect(await mill.jobs.get(id)).toMatchObject({
    state: 'pending',
    waiting: 'retrying',
    run: 3,
    failures: 2,
    dueAt: new Date(NOON + 14_000),
  })
  expect(await collect(mill.jobs.journal(id))).toMatchObject([
    {
      outcome: 'stale-recovered',
      run: 3,
      worker: 'gone:1:worker',
      recoveredBy: 'me',
      failures: 2,
      dueAt: new Date(NOON + 14_000),
    },
  ])
  await assertEachJobInOneTable(sql, schema)
})

test('a job whose lease expires at the limit of failures is dead', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const id = await insertLease(bench.sql, { kind: 'visit', failures: 2, options: { failures: 3 } })
  await recovering.sweep()
  expect(await bench.mill.jobs.get(id)).toMatchObject({
    state: 'dead',
    reason: 'failed',
    failures: 3,
    worker: 'gone:1:worker',
    error: { code: 'LEASE_LOST' },
  })
})

test('jobs that only ran beside a crash count no failure, and their records say so', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const { mill, sql, schema } = bench
  const options = { failures: 2, ...LINEAR }
  const ids = [
    await insertLease(sql, { kind: 'visit', failures: 1, options }),
    await insertLease(sql, { kind: 'visit', options }),
  ]
  const single = await insertLease(sql, { kind: 'visit', options: { failures: 1 } })
  await recovering.sweep()
  const note =
    'its worker was lost while it ran this job and 2 other jobs; that is not counted as a failure'
  for (const [index, id] of ids.entries()) {
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 1 - index })
    expect(await collect(mill.jobs.journal(id))).toMatchObject([
      { outcome: 'stale-recovered', note },
    ])
  }
  // Whether a job that is to run once has started cannot be known.
  expect(await mill.jobs.get(single)).toMatchObject({ state: 'dead', reason: 'failed' })
  const { rows } = await sql.query('select job_id from errors')
  expect(rows).toEqual([{ job_id: single }])
  await assertEachJobInOneTable(sql, schema)
})

// Of ten failures one may be such an expired lease.
const FEW = { failures: 9 }

test('of jobs that were lost together the one that was lost most often before counts a failure', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const { mill, sql } = bench
  const poison = await insertLease(sql, { kind: 'visit', options: FEW, worker: 'first' })
  await insertLease(sql, { kind: 'visit', options: FEW, worker: 'first' })
  await recovering.sweep()
  await sql.query('delete from ready where job_id = $1', [poison])
  await leaseAgain(sql, poison, { worker: 'second', run: 2 })
  const innocent = await insertLease(sql, { kind: 'visit', options: FEW, worker: 'second' })
  await recovering.sweep()
  expect(await mill.jobs.get(poison)).toMatchObject({ state: 'pending', run: 2, failures: 1 })
  expect(await mill.jobs.get(innocent)).toMatchObject({ state: 'pending', failures: 0 })
})

test('earlier losses count also when the run numbers of the job started again', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const { mill, sql } = bench
  const poison = await insertLease(sql, { kind: 'visit', options: FEW, run: 2 })
  await sql.query(
    `insert into journal (job_id, at, started_at, run, failures, outcome, worker)
     values ($1, now(), now(), 2147483647, 0, 'stale-recovered', 'before')`,
    [poison],
  )
  const innocent = await insertLease(sql, { kind: 'visit', options: FEW })
  await recovering.sweep()
  expect(await mill.jobs.get(poison)).toMatchObject({ state: 'pending', failures: 1 })
  expect(await mill.jobs.get(innocent)).toMatchObject({ state: 'pending', failures: 0 })
})

test('leases of one worker that recovery finds in several passes count as lost together', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const { mill, sql } = bench
  await insertLease(sql, { kind: 'visit', options: FEW })
  const late = await insertLease(sql, { kind: 'visit', options: FEW, endsAt: NOON + 30_000 })
  await recovering.sweep()
  expect(await mill.jobs.get(late)).toMatchObject({ state: 'running' })
  await using other = await recovery(bench, ({ clock }) => ({
    worker: 'other',
    clock: { ...clock, now: () => NOON + 60_000 },
  }))
  await other.sweep()
  expect(await mill.jobs.get(late)).toMatchObject({ state: 'pending', failures: 0 })
})

test('a lease that expired while its worker renewed others counts a failure', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const { mill, sql } = bench
  const left = await insertLease(sql, { kind: 'visit' })
  await insertLease(sql, { kind: 'visit', endsAt: NOON + 60_001 })
  await recovering.sweep()
  expect(await mill.jobs.get(left)).toMatchObject({ state: 'pending', failures: 1 })
})

test('when many workers recover at once each job is moved by one of them, and none counts a failure for the crash', async () => {
  await using bench = await setup()
  const { sql, schema } = bench
  for (let count = 0; count < 40; count += 1)
    await insertLease(sql, { kind: 'visit', options: FEW })
  const recoverers = await Promise.all(
    ['a', 'b', 'c', 'd'].map((worker) => recovery(bench, () => ({ worker }))),
  )
  await Promise.all(recoverers.map(({ sweep }) => sweep()))
  const { rows } = await sql.query(
    'select count(*)::int as moved, sum(failures)::int as failures from journal',
  )
  expect(rows).toEqual([{ moved: 40, failures: 0 }])
  await assertEachJobInOneTable(sql, schema)
  await Promise.all(recoverers.map((each) => each[Symbol.asyncDispose]()))
})

test('recovery leaves leases that expired less than a second ago, or have not expired', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const { sql, schema } = bench
  await insertLease(sql, { kind: 'visit', endsAt: NOON + 1_001 })
  await insertLease(sql, { kind: 'visit', endsAt: NOON + 5_000 })
  expect(await recovering.sweep()).toBe(NOON + 1_001)
  expect(await countRows(sql, schema)).toMatchObject({ leases: 2, ready: 0 })
})

test('one pass of recovery moves any number of jobs, in batches', { tags: ['slow'] }, async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const { sql, schema } = bench
  await sql.query(`insert into jobs (id, kind, queue, payload, priority, created_at)
    select '01J' || lpad(i::text, 23, '0'), 'visit', 'default', '1', 5, now() from generate_series(1, 1234) i`)
  await sql.query(`insert into leases (job_id, worker, queue, kind, started_at, lease_ends_at, due_at, lease_ms, run, failures, priority)
    select id, 'gone', 'default', 'visit', '2025-06-15', '2025-06-15', '2025-06-15', 60000, 1, 0, 5 from jobs`)
  await recovering.sweep()
  expect(await countRows(sql, schema)).toMatchObject({ leases: 0, ready: 1_234 })
})

test('a worker does not recover its own running jobs, and puts back other expired leases of its own without a failure', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  const running = await insertLease(sql, { kind: 'visit', worker: 'me' })
  const stray = await insertLease(sql, { kind: 'visit', worker: 'me' })
  const tracked = createTrackedRuns()
  tracked.add({
    id: running,
    run: 1,
    leaseMs: 60_000,
    leaseEndsAt: NOON,
    renewAt: NOON,
    isEnded: false,
    isLeaseLost: false,
    abandon: () => undefined,
    abort: () => undefined,
  })
  await using recovering = await recovery(bench, () => ({ tracked }))
  await recovering.sweep()
  expect(await mill.jobs.get(running)).toMatchObject({ state: 'running' })
  expect(await mill.jobs.get(stray)).toMatchObject({ state: 'pending', failures: 0, run: 1 })
  expect(await collect(mill.jobs.journal(stray))).toMatchObject([{ outcome: 'released', run: 1 }])
})

test(
  'a worker recovers jobs at its start, and at regular times while it works',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    const { mill, sql, clock, schema } = bench
    const started: string[] = []
    const worker = mill.worker().handle(visit, (input) => {
      started.push(input)
    })
    const early = await insertLease(sql, { kind: 'visit', endsAt: NOON - 5_000, options: LINEAR })
    const late = await insertLease(sql, { kind: 'visit', endsAt: NOON + 60_000, options: LINEAR })
    await worker.start()
    await until(async () => (await mill.jobs.get(early))?.state === 'pending')
    await until(async () => {
      clock.advance(500)
      return (await mill.jobs.get(late))?.state === 'pending'
    })
    const journal = await collect(mill.jobs.journal(late))
    expect(journal[0]?.at.getTime()).toBeGreaterThan(NOON + 61_000)
    await until(async () => {
      clock.advance(500)
      return (await countRows(sql, schema)).finished === 2
    })
    expect(started).toHaveLength(2)
  },
)

test(
  'where leases are short, one that expired is found soon after its end',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    const { mill, sql, clock, schema } = bench
    const quick = defineJob('quick', { lease: '3s' })
    const worker = mill.worker().handle(quick, () => undefined)
    await mill.enqueue(quick)
    await worker.start()
    await until(async () => (await countRows(sql, schema)).finished === 1)
    using statements = watchStatements(schema)
    clock.advance(10_000)
    await statements.quiet()
    for (const ends of [1_000, 2_000, 3_000]) {
      const id = await insertLease(sql, { kind: 'quick', endsAt: clock.now() + ends })
      const end = clock.now() + ends
      await until(async () => {
        clock.advance(250)
        await statements.quiet(10)
        return (await collect(mill.jobs.journal(id))).length > 0
      })
      const [entry] = await collect(mill.jobs.journal(id))
      expect(entry?.outcome).toBe('stale-recovered')
      expect((entry?.at.getTime() ?? 0) - end).toBeLessThan(6_000)
    }
  },
)

test('after a clock jump a worker recovers nothing for one period, and then continues', async () => {
  await using bench = await setup()
  let jumps = 0
  await using recovering = await recovery(bench, ({ lane }) => ({
    clockJumps: () => jumps,
    // Noticed by the search for expired leases itself, as after a suspension of the process.
    lane: beforeEach(lane, async () => {
      jumps = 1
    }),
  }))
  const id = await insertLease(bench.sql, { kind: 'visit' })
  expect(await recovering.sweep()).toBeNull()
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'running' })
  await recovering.sweep()
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'pending' })
})

test('after a clock jump an idle worker waits ten seconds, and not its whole interval', async () => {
  await using bench = await manualSetup()
  const { clock } = bench
  const pauses: number[] = []
  let jumps = 0
  await using recovering = await recovery(bench, (options) => ({
    clock: { ...options.clock, after: (ms, wake) => (pauses.push(ms), clock.after(ms, wake)) },
    intervalMs: () => 30_000,
    clockJumps: () => jumps,
  }))
  const id = await insertLease(bench.sql, { kind: 'visit' })
  jumps = 1
  const running = recovering.run()
  await until(() => pauses.length === 1)
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'running' })
  clock.advance(10_000)
  await until(() => pauses.length === 2)
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'pending' })
  expect(pauses).toEqual([10_000, 30_000])
  recovering.stop()
  await running
})

test('a process whose clock jumps all the time still recovers jobs', async () => {
  await using bench = await setup()
  let jumps = 0
  await using recovering = await recovery(bench, ({ lane }) => ({
    clockJumps: () => jumps,
    lane: beforeEach(lane, async () => {
      jumps += 1
    }),
  }))
  const id = await insertLease(bench.sql, { kind: 'visit' })
  await recovering.sweep()
  await recovering.sweep()
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'pending' })
})

test('a job whose lease expired and whose payload is gone goes back by the default options', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const id = await insertLease(bench.sql, { kind: 'visit' })
  await bench.sql.query('delete from jobs')
  await recovering.sweep()
  const { rows } = await bench.sql.query('select from ready where job_id = $1', [id])
  expect(rows).toHaveLength(1)
})
