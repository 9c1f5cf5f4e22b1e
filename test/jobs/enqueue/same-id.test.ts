import { expect, test } from 'vitest'
import { createId } from '../../../src/core/id.ts'
import { instantText } from '../../../src/core/time/instant-text.ts'
import { typed } from '../../../src/core/schema.ts'
import { InvalidOptionError } from '../../../src/errors.ts'
import { enqueueJobs, enqueueMissingJobs } from '../../../src/jobs/enqueue/enqueue-statements.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { executorOn } from '../../support/executor.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { assertEachJobInOneTable, NOON, countRows, setup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const greet = defineJob('greet', { input: typed<{ n: number }>() })

test('the result has the id of the job, the outcome inserted, and the id of the call', async () => {
  await using t = await setup()
  const { id, outcome, asked } = await t.mill.enqueue(greet, { n: 1 })
  expect(id).toMatch(/^[0-7][0-9A-HJKMNP-TV-Z]{25}$/)
  expect({ outcome, asked }).toEqual({ outcome: 'inserted', asked: id })
})

test('a second enqueue of an id changes nothing and returns kept', async () => {
  await using t = await setup()
  const id = createId(NOON)
  const first = await t.mill.enqueue(greet, { n: 1 }, { id })
  const second = await t.mill.enqueue(greet, { n: 2 }, { id, priority: 'high' })
  expect([first.outcome, second.outcome]).toEqual(['inserted', 'kept'])
  expect(second).toEqual({ id, outcome: 'kept', asked: id })
  const job = await t.mill.jobs.get(greet, id)
  expect(job).toMatchObject({ input: { n: 1 }, priority: 5 })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 1, ready: 1 })
})

test('an id passed twice in one statement inserts the first job and keeps it', async () => {
  await using t = await setup()
  const id = createId(NOON)
  const results = await Promise.all([1, 2, 3].map((n) => t.mill.enqueue(greet, { n }, { id })))
  expect(results.map(({ outcome }) => outcome)).toEqual(['inserted', 'kept', 'kept'])
  expect(await t.mill.jobs.get(greet, id)).toMatchObject({ input: { n: 1 } })
})

test('two clients that enqueue one id at once create one job, and one of them gets kept', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const ids = Array.from({ length: 50 }, () => createId(NOON))
  const [mine, theirs] = await Promise.all([
    Promise.all(ids.map((id) => t.mill.enqueue(greet, { n: 1 }, { id }))),
    Promise.all(ids.toReversed().map((id) => other.mill.enqueue(greet, { n: 2 }, { id }))),
  ])
  const inserted = [...mine, ...theirs].filter(({ outcome }) => outcome === 'inserted')
  expect(inserted.map(({ id }) => id).toSorted()).toEqual(ids)
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('an enqueue waits for an open transaction with the same id, and no other enqueue waits with it', async () => {
  await using t = await setup()
  const id = createId(NOON)
  await t.sql.query('begin')
  await t.mill.in(t.sql).enqueue(greet, { n: 1 }, { id })
  const waiting = t.mill.enqueue(greet, { n: 2 }, { id })
  const others = await Promise.all([3, 4].map((n) => t.mill.enqueue(greet, { n })))
  expect(others.map(({ outcome }) => outcome)).toEqual(['inserted', 'inserted'])
  await t.sql.query('commit')
  expect(await waiting).toMatchObject({ id, outcome: 'kept' })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 3, ready: 3 })
})

test(
  'jobs with other ids do not wait for an open transaction, alone or in bulk, however many others wait',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { mill, sql } = t
    const [id, ...others] = Array.from({ length: 8 }, () => createId(NOON))
    if (id === undefined) throw new Error('no id')
    await sql.query('begin')
    await mill.in(sql).enqueue(greet, { n: 1 }, { id })
    const bulk = (one: string) => mill.enqueueMany(greet, [{ n: 2 }], { id: one })
    const waiting = [
      mill.enqueue(greet, { n: 2 }, { id }),
      ...Array.from({ length: 6 }, () => bulk(id)),
    ]
    await Promise.all(
      others.map((one, index) =>
        index % 2 === 0 ? bulk(one) : mill.enqueue(greet, { n: 3 }, { id: one }),
      ),
    )
    expect(await countRows(sql, t.schema)).toMatchObject({ jobs: 8 })
    await sql.query('commit')
    const results = (await Promise.all(waiting)).flat()
    expect(results.map(({ outcome }) => outcome)).toEqual(results.map(() => 'kept'))
  },
)

test('an id whose transaction was rolled back can be used again', async () => {
  await using t = await setup()
  const id = createId(NOON)
  await t.sql.query('begin')
  await t.mill.in(t.sql).enqueue(greet, { n: 1 }, { id })
  const waiting = t.mill.enqueue(greet, { n: 2 }, { id })
  await t.sql.query('rollback')
  expect(await waiting).toMatchObject({ id, outcome: 'inserted' })
  expect(await t.mill.jobs.get(greet, id)).toMatchObject({ input: { n: 2 } })
})

test('the id of an ended job returns kept too, and the job does not run again', async () => {
  await using t = await setup()
  const once = defineJob('once', { input: typed<{ n: number }>(), keep: { completed: 0 } })
  let runs = 0
  const worker = t.mill.worker().handle(once, () => {
    runs += 1
  })
  await worker.start()
  const { id } = await t.mill.enqueue(once, { n: 1 })
  await until(async () => (await t.mill.jobs.get(id))?.state === 'completed')
  expect(await t.mill.enqueue(once, { n: 1 }, { id })).toMatchObject({ outcome: 'kept' })
  await worker.stop()
  expect(runs).toBe(1)
  expect(await countRows(t.sql, t.schema)).toEqual({ jobs: 1, ready: 0, leases: 0, finished: 1 })
})

test('an id that is not a canonical ULID is rejected before anything is written', async () => {
  await using t = await setup()
  const wrong = [
    '01arz3ndektsv4rrffq69g5fav',
    '01ARZ3NDEKTSV4RRFFQ69G5FAU',
    '01ARZ3NDEKTSV4RRFFQ69G5FA',
    '81ARZ3NDEKTSV4RRFFQ69G5FAV',
    '01ARZ3NDEKTSV4RRFFQ69G5FA\u0000',
    '',
  ]
  const enqueued = wrong.map((id) => t.mill.enqueue(greet, { n: 1 }, { id }))
  const results = await Promise.allSettled(enqueued)
  const reasons = results.map((each) => (each.status === 'rejected' ? each.reason : each.value))
  expect(reasons).toEqual(wrong.map(() => expect.any(InvalidOptionError)))
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 0 })
})

test('when the response is lost after the commit, the client looks the job up: one job, reported as inserted', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using t = await setup({ database: proxy.url })
  using statements = watchStatements(t.schema)
  await t.mill.enqueue(greet, { n: 0 })

  const lost = proxy.dropResponse('enqueue_alike_jobs')
  const enqueued = [1, 2, 3].map((n) => t.mill.enqueue(greet, { n }))
  await lost
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 4, ready: 4 })

  const results = await Promise.all(enqueued)
  expect(results.map(({ outcome }) => outcome)).toEqual(['inserted', 'inserted', 'inserted'])
  expect(statements.count('enqueued_jobs')).toBe(1)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 4, ready: 4 })
})

test('with keep: 0 and a job that already ran, a lost response still means one run', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using t = await setup()
  await using producer = await setup({ database: proxy.url, schema: t.schema })
  const once = defineJob('once', { input: typed<{ n: number }>(), keep: { completed: 0 } })
  let runs = 0
  const worker = t.mill.worker().handle(once, () => {
    runs += 1
  })
  await worker.start()

  await producer.mill.enqueue(once, { n: 0 })
  const lost = proxy.dropResponse('enqueue_job')
  const enqueued = producer.mill.enqueue(once, { n: 1 })
  await lost
  const { outcome } = await enqueued
  expect(outcome).toBe('inserted')
  await until(async () => (await countRows(t.sql, t.schema)).finished === 2)
  await worker.stop()
  expect(runs).toBe(2)
})

test('an enqueue that never reached the server is written once the connection is back', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using t = await setup({ database: proxy.url })
  await t.mill.enqueue(greet, { n: 0 })
  proxy.reset()
  const { outcome } = await t.mill.enqueue(greet, { n: 1 })
  expect(outcome).toBe('inserted')
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 2, ready: 2 })
})

test('a first attempt that reaches the server after its retry fails, and writes nothing', async () => {
  await using t = await setup()
  await using executor = await executorOn(t)
  const lane = executor.lane('enqueue')
  const { id } = await t.mill.enqueue(greet, { n: 1 })
  const rows = [createId(NOON), id].map((each) => ({
    id: each,
    kind: 'greet',
    queue: 'default',
    payload: '{"n":1}',
    priority: 5,
    lease_ms: 60_000,
  }))
  const asks = { asks: JSON.stringify(rows), hint_until: '-infinity', now: instantText(NOON) }
  await expect(lane.run(enqueueJobs, asks)).rejects.toMatchObject({ sqlstate: '23505' })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 1, ready: 1 })
  expect(await lane.run(enqueueMissingJobs, asks)).toEqual([{ id: rows[0]?.id }])
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 2, ready: 2 })
})

test(
  'enqueueMany of several statements whose commit got no response reports what was written',
  { tags: ['slow'] },
  async () => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using t = await setup({ database: proxy.url })
    const lost = proxy.dropResponse('commit\u0000')
    const enqueued = t.mill.enqueueMany(
      greet,
      Array.from({ length: 5_001 }, (_, n) => ({ n })),
    )
    await lost
    const results = await enqueued
    expect(new Set(results.map(({ outcome }) => outcome))).toEqual(new Set(['inserted']))
    expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 5_001, ready: 5_001 })
  },
)
