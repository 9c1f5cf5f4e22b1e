import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { typed } from '../../../src/core/schema.ts'
import { DatabaseError } from '../../../src/errors.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { assertEachJobInOneTable, manualSetup, countRows, setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'

const greet = defineJob('greet', { input: typed<{ n: number }>() })
const numbers = (count: number) => Array.from({ length: count }, (_, index) => index)

test('calls made at once go in one statement, however many they are', async () => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  const results = await Promise.all(numbers(200).map((n) => t.mill.enqueue(greet, { n })))

  expect(statements.count('enqueue_alike_jobs')).toBe(1)
  expect(new Set(results.map(({ id }) => id)).size).toBe(200)
  expect(new Set(results.map(({ outcome }) => outcome))).toEqual(new Set(['inserted']))
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 200, ready: 200 })
})

test('calls that arrive while a statement runs go together in the next', async () => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  const holder = await t.session()
  await holder.query('begin')
  await holder.query('lock table jobs in exclusive mode')
  const first = t.mill.enqueue(greet, { n: 0 })
  await untilBlocked(t.sql)
  const rest: Promise<unknown>[] = []
  for (const n of numbers(100)) {
    await new Promise((resolve) => setImmediate(resolve))
    rest.push(t.mill.enqueue(greet, { n }))
  }
  await holder.query('commit')
  await Promise.all([first, ...rest])
  expect(statements.names.filter((name) => name.startsWith('enqueue_'))).toEqual([
    'enqueue_job',
    'enqueue_alike_jobs',
  ])
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 101, ready: 101 })
})

test('jobs of calls made in one tick run in the order of the calls', async () => {
  await using t = await setup()
  const results = await Promise.all(numbers(50).map((n) => t.mill.enqueue(greet, { n })))
  const ids = results.map(({ id }) => id)
  expect(ids).toEqual(ids.toSorted())
  const { rows } = await t.sql.query<{ n: number }>(
    `select (j.payload ->> 'n')::int as n from ready r join jobs j on j.id = r.job_id order by r.due_at, r.job_id`,
  )
  expect(rows.map(({ n }) => n)).toEqual(numbers(50))
})

test('a job that the server rejects fails alone, and the others of its statement are written', async () => {
  await using t = await setup()
  await t.sql.query(`alter table jobs add constraint refuses check (payload::text <> '{"n":13}')`)
  const calls = numbers(20).map((n) => t.mill.enqueue(greet, { n }))
  const settled = await Promise.allSettled(calls)
  const refused = settled.flatMap((each, index) => (each.status === 'rejected' ? [index] : []))
  expect(refused).toEqual([13])
  await expect(calls[13]).rejects.toThrow(DatabaseError)
  await expect(calls[13]).rejects.toMatchObject({
    sqlstate: '23514',
    statement: 'enqueue_job',
  })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 19, ready: 19 })
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('jobs enqueued before close are written, later calls are rejected', async () => {
  await using t = await setup()
  const enqueued = numbers(300).map((n) => t.mill.enqueue(greet, { n }))
  const closing = t.mill.close()
  const results = await Promise.all(enqueued)
  await closing
  expect(results).toHaveLength(300)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 300 })
  await expect(t.mill.enqueue(greet, { n: 1 })).rejects.toMatchObject({ code: 'CLOSED' })
})

test('close also waits for jobs that still wait for the settings of their queue, or for their schema', async () => {
  await using t = await manualSetup()
  const checked = defineJob('checked', {
    input: z.object({ n: z.number() }).refine(() => Promise.resolve(true)),
  })
  await t.mill.enqueue(greet, { n: 0 })
  // The cached queue settings are too old for the next job.
  t.clock.advance(60_000)
  const enqueued = [t.mill.enqueue(greet, { n: 1 }), t.mill.enqueue(checked, { n: 2 })]
  await t.mill.close()
  expect(await Promise.all(enqueued)).toHaveLength(2)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 3 })
})
