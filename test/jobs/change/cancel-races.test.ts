import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import type { JobFilter } from '../../../src/index.ts'
import { assertEachJobInOneTable, assertRunsRecordedOnce, setup } from '../../support/mill.ts'
import { claimWithSql, retryWithSql } from '../../support/transitions.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })
const request = { by: 'ada', why: 'it is not needed' }

test.each([
  [{ force: false }, { state: 'running', worker: 'stranger', cancelRequestedAt: expect.any(Date) }],
  [{ force: true }, { state: 'cancelled', worker: 'stranger', run: 1, by: 'ada' }],
])('a cancel that begins during a claim reaches the run, %j', async (how, found) => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  const { id } = await mill.enqueue(visit, 'x')
  using statements = watchStatements(schema)
  await sql.query('begin')
  await claimWithSql(sql, id)

  const cancelled = mill.jobs.cancel(id, { ...request, ...how })
  // It has missed the job at least once before the claim commits.
  await until(() => statements.count('places_of_jobs') > 0)
  await sql.query('commit')

  expect(await cancelled).toMatchObject({ matched: 1, applied: 1 })
  expect(await mill.jobs.get(id)).toMatchObject(found)
  await assertEachJobInOneTable(sql, schema)
})

test('a cancel that comes before the claim leaves nothing to claim', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  const other = await bench.session()
  const { id } = await mill.enqueue(visit, 'x')
  await mill.jobs.cancel(id)
  await expect(claimWithSql(sql, id)).rejects.toThrow('was not pending')
  await expect(claimWithSql(other, id)).rejects.toThrow('was not pending')
})

test.each<readonly [how: string, which: (id: string) => string | JobFilter, force: boolean]>([
  ['by id', (id) => id, false],
  ['by id, forced', (id) => id, true],
  ['by filter', () => ({ kind: 'visit' }), false],
  ['by filter, forced', () => ({ kind: 'visit' }), true],
])('a cancel %s races with a failed run that is being retried', async (_how, which, force) => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  const { id } = await mill.enqueue(visit, 'x')
  await claimWithSql(sql, id)
  using statements = watchStatements(schema)
  await sql.query('begin')
  await retryWithSql(sql, id)

  const cancelled = mill.jobs.cancel(which(id), { ...request, force })
  await until(() => statements.count('places_of_jobs') > 0)
  await sql.query('commit')

  expect(await cancelled).toMatchObject({ matched: 1, applied: 1 })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled', run: 1, ...request })
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
})

test.each([false, true])(
  'when a cancel and a retry run at once, their results match the state of the job (force %s)',
  { tags: ['slow'] },
  async (force) => {
    await using bench = await setup()
    await using other = await setup({ schema: bench.schema })
    const { mill, sql, schema } = bench
    const jobs = await mill.enqueueMany(visit, Array<string>(40).fill('x'))
    await mill.jobs.cancel(jobs.map(({ id }) => id))
    for (const { id } of jobs) {
      const [redriven, cancelled] = await Promise.all([
        other.mill.jobs.retry(id),
        mill.jobs.cancel(id, { ...request, force }),
      ])
      expect(redriven.applied).toBe(1)
      const state = cancelled.applied === 0 ? 'pending' : 'cancelled'
      expect(await mill.jobs.get(id)).toMatchObject({ state })
    }
    await assertEachJobInOneTable(sql, schema)
  },
)

test('a cancel of pending jobs leaves a job that was claimed meanwhile', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  const { id } = await mill.enqueue(visit, 'x')
  using statements = watchStatements(schema)
  await sql.query('begin')
  await claimWithSql(sql, id)
  const cancelled = mill.jobs.cancel({ kind: visit, state: 'pending' })
  await until(() => statements.count('places_of_jobs') > 0)
  await sql.query('commit')
  expect(await cancelled).toMatchObject({ matched: 1, applied: 0 })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'running', cancelRequestedAt: null })
})

test(
  'a job that an open transaction has locked delays no other cancel, and eventually causes an error',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql } = bench
    const jobs = await mill.enqueueMany(visit, ['a', 'b', 'c'])
    const ids = jobs.map(({ id }) => id)
    await sql.query('begin')
    await sql.query('select from ready where job_id = $1 for update', [ids[1]])

    const cancelled = mill.jobs.cancel(ids)
    const failure = cancelled.catch((error: unknown) => error)
    await until(async () => (await mill.jobs.get(ids[2] ?? ''))?.state === 'cancelled')
    expect(await failure).toMatchObject({ code: 'DATABASE', sqlstate: '55P03' })
    await sql.query('rollback')

    expect(await mill.jobs.get(ids[1] ?? '')).toMatchObject({ state: 'pending' })
    expect(await mill.jobs.cancel(ids)).toMatchObject({ matched: 3, applied: 1 })
  },
)
