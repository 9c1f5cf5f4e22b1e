import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { gate } from '../../support/gate.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  countRows,
  manualSetup,
  setup,
} from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { watchStatements } from '../../support/statements.ts'
import { isListening } from '../../support/sums.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>(), result: typed<string>() })

test('an idle worker starts a job that its own client enqueues, in the same statement', async () => {
  await using t = await manualSetup()
  const { mill, sql, schema } = t
  await using worker = mill.worker().handle(visit, (name) => name)
  await startIdle(t, worker)
  using statements = watchStatements(schema)
  const { id, outcome } = await mill.enqueue(visit, 'a')
  expect(outcome).toBe('inserted')
  await until(async () => (await countRows(sql, schema)).finished === 1)
  expect(statements.count('enqueue_starting_job')).toBe(1)
  expect(statements.count('claim_jobs')).toBe(0)
  expect(await mill.jobs.get(id)).toMatchObject({
    state: 'completed',
    run: 1,
    failures: 0,
    worker: worker.id,
    result: 'a',
  })
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
})

test(
  'jobs that are due later, may exist already or belong to other workers are not started directly',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { mill, sql, schema } = t
    const other = defineJob('other')
    await using worker = mill
      .worker({ queues: ['default', 'paused'] })
      .handle(visit, (name) => name)
    await mill.queues.pause('paused')
    await startIdle(t, worker)
    using statements = watchStatements(schema)
    await mill.enqueue(visit, 'later', { delay: '1m' })
    await mill.enqueue(visit, 'keyed', { dedup: 'k' })
    await mill.enqueue(visit, 'expires', { expires: '1m' })
    await mill.enqueue(visit, 'elsewhere', { queue: 'elsewhere' })
    await mill.enqueue(visit, 'paused', { queue: 'paused' })
    await mill.enqueue(other)
    await mill.enqueueMany(visit, ['a', 'b'])
    await sql.query('begin')
    await mill.in(sql).enqueue(visit, 'in a transaction')
    await sql.query('commit')
    await until(async () => (await countRows(sql, schema)).finished === 5)
    expect(statements.names.filter((name) => name.startsWith('enqueue_starting'))).toEqual([])
  },
)

test(
  'of jobs enqueued together those with the highest priority start directly, as many as fit; the rest wait',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { mill, sql, schema } = t
    using runs = gate()
    const seen = async (name: string): Promise<string> => {
      await runs.enter(name)
      return name
    }
    await using worker = mill.worker({ concurrency: 3 }).handle(visit, seen, { concurrency: 2 })
    await startIdle(t, worker)
    const levels = ['low', 'normal', 'high', 'normal'] as const
    await Promise.all(
      levels.map((priority, n) => mill.enqueue(visit, `${priority} ${n}`, { priority })),
    )
    await until(() => runs.now === 2)
    expect(runs.names).toEqual(['high 2', 'normal 1'])
    expect(await countRows(sql, schema)).toMatchObject({ ready: 2, leases: 2 })
    runs.open()
    await until(async () => (await countRows(sql, schema)).finished === 4)
    expect(runs.peak).toBe(2)
    expect(runs.names).toEqual(['high 2', 'normal 1', 'normal 3', 'low 0'])
  },
)

test(
  'without notifications, too, jobs that found no free slot run before those enqueued later',
  { tags: ['slow'] },
  async () => {
    await using t = await setup({ wake: 'poll' })
    const { mill } = t
    using runs = gate()
    const names: string[] = []
    await using worker = mill.worker({ concurrency: 1 }).handle(visit, async (name) => {
      names.push(name)
      if (name === 'a') await runs.enter(name)
      return name
    })
    await startIdle(t, worker, 'poll')
    await mill.enqueue(visit, 'a')
    await until(() => runs.now === 1)
    await mill.enqueue(visit, 'b')
    runs.open()
    await until(() => runs.now === 0)
    await mill.enqueue(visit, 'c')
    await until(() => names.length === 3)
    expect(names).toEqual(['a', 'b', 'c'])
  },
)

test(
  'a job whose direct start got no response goes back to its position, and runs like any other',
  { tags: ['slow'] },
  async () => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using t = await setup({ database: proxy.url })
    const { mill, sql, schema } = t
    await using worker = mill.worker({ poll: '1s' }).handle(visit, (name) => name)
    await startIdle(t, worker)
    const lost = proxy.dropResponse('enqueue_starting_job')
    const enqueued = mill.enqueue(visit, 'a')
    await lost
    const { id, outcome } = await enqueued
    expect(outcome).toBe('inserted')
    await until(async () => (await countRows(sql, schema)).finished === 1)
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1, failures: 0 })
    expect(await collect(mill.jobs.journal(id))).toMatchObject([{ outcome: 'completed', run: 1 }])
    await assertEachJobInOneTable(sql, schema)
    await assertRunsRecordedOnce(sql, schema)
  },
)

test(
  'a job whose direct start failed is enqueued without it, and its slot is free again',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { mill, sql, schema } = t
    await using worker = mill.worker({ concurrency: 1 }).handle(visit, (name) => name)
    await startIdle(t, worker)
    // The trigger rejects only a lease that is as old as its job: that of a direct start, not that of
    // a claim.
    await sql.query(
      `create function refuse() returns trigger language plpgsql as $$
       begin raise exception 'not now' using errcode = '40001'; end $$;
     create trigger refuse before insert on leases for each row when (new.run = 1 and new.due_at = new.started_at)
       execute function refuse()`,
    )
    using statements = watchStatements(schema)
    const { id } = await mill.enqueue(visit, 'a')
    await until(async () => (await countRows(sql, schema)).finished === 1)
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 })
    const enqueued = statements.names.filter((name) => name.startsWith('enqueue_'))
    expect(enqueued).toEqual(['enqueue_starting_job', 'enqueue_job'])
  },
)

test(
  'a direct start whose response arrives after its lease is over runs nothing',
  { tags: ['slow'] },
  async () => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using t = await setup({ database: proxy.url })
    await using direct = await setup({ schema: t.schema })
    const { sql } = direct
    const short = defineJob('short', { lease: '1s' })
    const started: number[] = []
    await using worker = t.mill
      .worker()
      .handle(short, (_input, run) => void started.push(run.number))
    await startIdle(t, worker)
    await sql.query('begin; lock table leases in share mode')
    const enqueued = t.mill.enqueue(short)
    const blocked = `select 1 from pg_stat_activity
    where datname = current_database() and wait_event_type = 'Lock' and application_name like 'millrace enqueue%'`
    await until(async () => (await sql.query(blocked)).rows.length > 0)
    proxy.delay(Number.POSITIVE_INFINITY)
    await sql.query('commit')
    const over = `select from leases where lease_ends_at < clock_timestamp()`
    await until(async () => (await sql.query(over)).rows.length === 1)
    proxy.delay(0)
    const { id } = await enqueued
    await until(async () => (await countRows(sql, t.schema)).finished === 1)
    expect(await direct.mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 })
    expect(started).toEqual([1])
    const claimedLater = `select from all_jobs where started_at > created_at + interval '0.9 seconds'`
    expect((await sql.query(claimedLater)).rows).toHaveLength(1)
  },
)

test(
  'a direct start whose response arrives after the stop puts the job back without a run',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { mill, sql, schema } = t
    const started: string[] = []
    const worker = mill.worker().handle(visit, (name) => {
      started.push(name)
      return name
    })
    await startIdle(t, worker)
    const holder = await t.session()
    await holder.query('begin; lock table leases in share mode')
    const enqueued = mill.enqueue(visit, 'a')
    const blocked = `select 1 from pg_stat_activity
    where datname = current_database() and wait_event_type = 'Lock' and application_name like 'millrace enqueue%'`
    await until(async () => (await sql.query(blocked)).rows.length > 0)
    const stopped = worker.stop()
    await holder.query('rollback')
    const { id } = await enqueued
    await stopped
    expect(started).toEqual([])
    expect(await countRows(sql, schema)).toMatchObject({ ready: 1, leases: 0 })
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
    await assertRunsRecordedOnce(sql, schema)
  },
)

test(
  'a run that was started directly sees nothing of the async context of the enqueue',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { mill } = t
    const context = new AsyncLocalStorage<string>()
    const found: (string | undefined)[] = []
    await using worker = mill.worker().handle(visit, (name) => {
      found.push(context.getStore())
      return name
    })
    await startIdle(t, worker)
    using statements = watchStatements(t.schema)
    await context.run('of the caller', () => mill.enqueue(visit, 'a'))
    await until(() => found.length === 1)
    expect(statements.count('enqueue_starting_job')).toBe(1)
    expect(found).toEqual([undefined])
  },
)

/** Resolves when the worker has polled for jobs, also after it started listening, found none, and sleeps. */
async function startIdle(
  t: Setup,
  worker: { start(): Promise<unknown> },
  wake: 'listen' | 'poll' = 'listen',
): Promise<void> {
  // From the start, or it would miss a slow claim that is already in flight.
  using statements = watchStatements(t.schema)
  await worker.start()
  if (wake === 'listen') await until(() => isListening(t))
  await statements.quiet(300)
}
