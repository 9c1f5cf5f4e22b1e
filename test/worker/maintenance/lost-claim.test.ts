import { expect, test } from 'vitest'
import { createId } from '../../../src/core/id.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { createLostClaims } from '../../../src/worker/claim/send/lost-claims.ts'
import { collect } from '../../support/collect.ts'
import { executorOn } from '../../support/executor.ts'
import { gate } from '../../support/gate.ts'
import { insertLease } from '../../support/leases.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  manualSetup,
  NOON,
  countRows,
  setup,
} from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>(), retry: { failures: 1 } })

test('jobs of a claim whose response was lost go back in a moment, without a failure', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup({ database: proxy.url })
  const { mill, sql, schema } = bench
  const started: string[] = []
  const worker = mill.worker().handle(visit, (name) => {
    started.push(name)
  })
  const ids = await mill.enqueueMany(visit, ['a', 'b', 'c'])
  const lost = proxy.dropResponse('claim_jobs')
  await worker.start()
  await lost
  // Long before a lease ends: that would be a minute.
  await until(() => started.length === 3)
  await until(async () => (await countRows(sql, schema)).finished === 3)

  expect(started.toSorted()).toEqual(['a', 'b', 'c'])
  const journal = await collect(mill.jobs.journal(ids[0]?.id ?? ''))
  expect(journal).toMatchObject([{ outcome: 'completed', run: 1, worker: worker.id }])
  expect(await mill.jobs.get(ids[1]?.id ?? '')).toMatchObject({ state: 'completed', failures: 0 })
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
})

test(
  'a worker that is stopped before its next claim puts back the jobs of a lost claim',
  { tags: ['slow'] },
  async () => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using bench = await setup({ database: proxy.url })
    const { mill, sql, schema } = bench
    const worker = mill.worker().handle(visit, () => undefined)
    await mill.enqueueMany(visit, ['a', 'b', 'c'])
    const lost = proxy.dropResponse('claim_jobs')
    await worker.start()
    await lost
    await worker.stop()
    expect(await countRows(sql, schema)).toMatchObject({ ready: 3, leases: 0 })
  },
)

test(
  'jobs of a lost claim that commits after the first search for it go back soon, even while every slot is taken',
  { tags: ['slow'] },
  async () => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using bench = await setup({ database: proxy.url })
    const { mill, sql, schema } = bench
    using runs = gate()
    using statements = watchStatements(schema)
    const worker = mill.worker({ concurrency: 1 }).handle(visit, runs.enter)
    await mill.enqueueMany(visit, ['a', 'b'])
    // The claim waits inside the server for this lock, and outlives its connection.
    const blocker = await bench.session()
    // A transaction sees pg_stat_activity as it first read it, so another session checks.
    const watcher = await bench.session()
    await blocker.query('begin')
    await blocker.query('lock table leases in share row exclusive mode')
    await worker.start()
    const claiming = `select from pg_stat_activity
    where datname = current_database() and wait_event_type = 'Lock' and application_name = 'millrace claim'`
    await until(async () => (await watcher.query(claiming)).rows.length === 1)
    proxy.reset()
    await until(async () => (await watcher.query(claiming)).rows.length === 2)
    expect(statements.count('stray_leases')).toBeGreaterThan(0)
    await blocker.query('commit')

    // Whichever of the two jobs the lost claim took, and whether it came first: it is pending again.
    await until(() => runs.now === 1)
    const returned = "select run from ready where reason = 'release'"
    await expect.poll(async () => (await sql.query(returned)).rows).toEqual([{ run: 0 }])
    expect((await sql.query('select from ready')).rows).toHaveLength(1)
    expect(runs.names).toHaveLength(1)
    runs.open()
    await until(async () => (await countRows(sql, schema)).finished === 2)
    await assertEachJobInOneTable(sql, schema)
    await assertRunsRecordedOnce(sql, schema)
  },
)

test('a job that runs is not put back, though a lost claim was sent in the same millisecond', async () => {
  await using bench = await manualSetup()
  await using here = await executorOn(bench)
  const { mill, sql } = bench
  const running = await insertLease(sql, { kind: 'visit', worker: 'me' })
  const leftover = await insertLease(sql, { kind: 'visit', worker: 'me' })
  const lostClaims = createLostClaims({
    worker: 'me',
    clock: here.clock,
    lane: here.lane('maintenance'),
    searchTimeoutMs: 60_000,
    hintUntil: () => '-infinity',
  })
  lostClaims.markLost(NOON - 60_000, leftover)
  await lostClaims.returnAll()
  expect(await mill.jobs.get(running)).toMatchObject({ state: 'running' })
  expect(await mill.jobs.get(leftover)).toMatchObject({ state: 'pending', failures: 0 })
})

test(
  'a leftover lease of a pending job fails no claim, and the queue continues',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql, schema } = bench
    const started: string[] = []
    const worker = mill.worker().handle(visit, (name) => {
      started.push(name)
    })
    const { id } = await mill.enqueue(visit, 'twice there')
    await mill.enqueue(visit, 'behind it')
    await sql.query(
      `insert into leases (job_id, worker, queue, kind, started_at, lease_ends_at, due_at, lease_ms, run, failures, priority)
     select job_id, 'nobody', queue, kind, now(), now() + interval '1 hour', due_at, lease_ms, 7, 0, priority
     from ready where job_id = $1`,
      [id],
    )
    await worker.start()
    await until(async () => (await countRows(sql, schema)).finished === 1)
    expect(started).toEqual(['behind it'])
    // The lease stays the job's only state row: its worker settles it, or it expires.
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'running', worker: 'nobody', run: 7 })
    await assertEachJobInOneTable(sql, schema)
  },
)

test(
  'a job without a payload ends dead, undecodable, and the queue continues',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql, schema } = bench
    const started: string[] = []
    const worker = mill.worker().handle(visit, (name) => {
      started.push(name)
    })
    const id = createId(1)
    await sql.query(
      `insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
     values ($1, 'default', 'visit', now() - interval '1 minute', 60000, 0, 0, 5)`,
      [id],
    )
    await mill.enqueue(visit, 'behind it')
    await worker.start()
    await until(async () => (await countRows(sql, schema)).finished === 2)
    expect(started).toEqual(['behind it'])
    const { rows } = await sql.query(
      'select state, reason, run, error from finished where job_id = $1',
      [id],
    )
    expect(rows).toMatchObject([
      { state: 'dead', reason: 'undecodable', run: 1, error: { name: 'SyntaxError' } },
    ])
    expect(rows[0].error.message).toContain(id)
  },
)
