import { expect, test } from 'vitest'
import { instantText } from '../../src/core/time/instant-text.ts'
import type { Runner } from '../../src/database/connections/executor.ts'
import { typed } from '../../src/core/schema.ts'
import { retryJobs } from '../../src/jobs/change/retry-statements.ts'
import { defineJob } from '../../src/jobs/define/kind.ts'
import { expiredJobs, expireJobs, pruneJobs } from '../../src/jobs/retention-statements.ts'
import { createCleaner } from '../../src/worker/maintenance/cleaner.ts'
import { PLAIN_TEXT } from '../support/default-retry.ts'
import { executorOn } from '../support/executor.ts'
import { insertFinished } from '../support/finished.ts'
import { assertEachJobInOneTable, manualSetup, NOON, countRows } from '../support/mill.ts'
import { until } from '../support/until.ts'

const plain = defineJob('plain', { input: typed<{ n: number }>() })
const now = instantText(NOON)

async function prune(runner: Runner, batchSize = 1_000): Promise<number> {
  const [row] = await runner.run(pruneJobs, { most: batchSize })
  return row?.pruned ?? 0
}

async function redrive(runner: Runner, id: string): Promise<number> {
  const rows = await runner.run(retryJobs, {
    ids: `{${id}}`,
    states: '{dead,cancelled}',
    plans: '[]',
    is_forced: false,
    discards_signals: false,
    keeps_time: false,
    keeps_refusal: false,
    by: null,
    why: null,
    hint_until: now,
  })
  return rows.length
}

test('a record past its retention is deleted with its body and its journal, but not at the exact time', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t)
  const gone = await insertFinished(t.sql, { pruneAt: NOON - 1 })
  await insertFinished(t.sql, { pruneAt: NOON })
  await insertFinished(t.sql, { pruneAt: NOON + 1 })
  await insertFinished(t.sql, { pruneAt: null })
  expect(await prune(executor.lane('maintenance'))).toBe(1)
  expect(await t.mill.jobs.get(gone)).toBeNull()
  expect(await countRows(t.sql, t.schema)).toEqual({ jobs: 3, ready: 0, leases: 0, finished: 3 })
  const { rowCount } = await t.sql.query('select from journal')
  expect(rowCount).toBe(3)
})

test('records are pruned in bounded batches, the oldest first, and never those of live jobs', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t)
  await t.mill.enqueue(plain, { n: 1 }, { expires: new Date(NOON - 1) })
  const ids: string[] = []
  for (let n = 0; n < 5; n += 1) ids.push(await insertFinished(t.sql, { pruneAt: NOON - 100 + n }))
  const lane = executor.lane('maintenance')
  expect(await prune(lane, 2)).toBe(2)
  expect(await Promise.all(ids.map(async (id) => (await t.mill.jobs.get(id)) === null))).toEqual([
    true,
    true,
    false,
    false,
    false,
  ])
  expect([await prune(lane, 2), await prune(lane, 2), await prune(lane, 2)]).toEqual([2, 1, 0])
  expect(await countRows(t.sql, t.schema)).toEqual({ jobs: 1, ready: 1, leases: 0, finished: 0 })
})

test('a redrive before the prune keeps the body, and the prune leaves the job', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t)
  const id = await insertFinished(t.sql, { pruneAt: NOON - 1 })
  const other = await insertFinished(t.sql, { pruneAt: NOON - 1 })
  const pruned = await executor.lane('read').transaction(async (redriving) => {
    expect(await redrive(redriving, id)).toBe(1)
    // The row is gone for the one, and locked for the other.
    return prune(executor.lane('maintenance'))
  })
  expect(pruned).toBe(1)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', input: { n: 1 } })
  expect(await t.mill.jobs.get(other)).toBeNull()
  expect(await prune(executor.lane('maintenance'))).toBe(0)
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('a prune before the redrive makes that wait, and then there is nothing to redrive', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t)
  const id = await insertFinished(t.sql, { pruneAt: NOON - 1 })
  const redriving = await executor.lane('maintenance').transaction(async (pruning) => {
    expect(await prune(pruning)).toBe(1)
    const redriven = redrive(executor.lane('read'), id)
    await until(async () => {
      const { rows } = await t.sql.query(
        `select from pg_stat_activity
         where datname = current_database() and wait_event_type = 'Lock' and query like '%with plans as%'`,
      )
      return rows.length === 1
    })
    return { redriven }
  })
  expect(await redriving.redriven).toBe(0)
  expect(await countRows(t.sql, t.schema)).toEqual({ jobs: 0, ready: 0, leases: 0, finished: 0 })
  const { rowCount } = await t.sql.query('select from journal')
  expect(rowCount).toBe(0)
})

test('a prune that is rolled back leaves everything to the redrive that waited', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t)
  const id = await insertFinished(t.sql, { pruneAt: NOON - 1 })
  let redriven: Promise<number> = Promise.resolve(0)
  const pruning = executor.lane('maintenance').transaction(async (runner) => {
    await prune(runner)
    redriven = redrive(executor.lane('read'), id)
    throw new Error('rolled back')
  })
  await expect(pruning).rejects.toThrow('rolled back')
  expect(await redriven).toBe(1)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', input: { n: 1 } })
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('a job that is claimed after it was read as expired is left to its run', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t)
  const { id } = await t.mill.enqueue(plain, { n: 1 }, { expires: new Date(NOON) })
  const lane = executor.lane('maintenance')
  const [row] = await lane.run(expiredJobs, { most: 10, now })
  expect(row).toEqual({ job_id: id, options: PLAIN_TEXT })
  await t.sql.query('begin')
  await t.sql.query('select from ready where job_id = $1 for update', [id])
  const jobs = JSON.stringify([{ id, keep_ms: 1_000 }])
  expect(await lane.run(expireJobs, { jobs, now })).toEqual([])
  await t.sql.query('commit')
  expect(await lane.run(expireJobs, { jobs, now })).toMatchObject([{ job_id: id }])
  expect(await lane.run(expireJobs, { jobs, now })).toEqual([])
  const job = await t.mill.jobs.get(id)
  expect(job).toMatchObject({ state: 'dead', reason: 'expired', keptUntil: new Date(NOON + 1_000) })
})

test('an expiry that is changed after it was read does not end the job', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t)
  const { id } = await t.mill.enqueue(plain, { n: 1 }, { expires: new Date(NOON) })
  await t.sql.query(`update ready set expires_at = null`)
  const jobs = JSON.stringify([{ id, keep_ms: 1_000 }])
  expect(await executor.lane('maintenance').run(expireJobs, { jobs, now })).toEqual([])
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending' })
})

test.each([
  [499, 'pending'],
  [500, 'dead'],
] as const)(
  '%d ms past its expiry a job is %s for a clock that may be half a second ahead',
  async (past, state) => {
    await using t = await manualSetup()
    await using executor = await executorOn(t)
    const { id } = await t.mill.enqueue(plain, { n: 1 }, { expires: new Date(NOON - past) })
    await createCleaner({
      clock: executor.clock,
      aheadMs: () => 499.5,
      lane: executor.lane('maintenance'),
      intervalMs: 1_000,
      onFailure: (error) => {
        throw error
      },
    }).sweep()
    expect(await t.mill.jobs.get(id)).toMatchObject({ state })
  },
)
