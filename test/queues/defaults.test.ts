// @module-tag slow
import { expect, test } from 'vitest'
import { defineHandlers, defineJob, open, typed } from '../../src/index.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { startMigratedPglite } from '../support/pglite.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'

const plain = defineJob('plain', { queue: 'mail' })
const own = defineJob('own', { queue: 'mail', priority: 1, retry: { backoff: 'linear' } })

test('options of the call override those of the kind, then of the queue, then the defaults, one by one', async () => {
  await using t = await setup()
  const { mill } = t
  await mill.queues.set('mail', {
    priority: 'low',
    retry: { failures: 3, backoff: 'fixed' },
    expires: '1h',
  })
  const created = [
    await mill.enqueue(plain),
    await mill.enqueue(own),
    await mill.enqueue(own, undefined, { retry: { failures: 5 } }),
    await mill.enqueue(own, undefined, { queue: 'other' }),
  ]
  const jobs = await Promise.all(created.map(({ id }) => mill.jobs.get(id)))
  const seen = jobs.map((job) => [job?.priority, job?.failureLimit])
  expect(seen).toEqual([
    [8, 3],
    [1, 3],
    [1, 5],
    [1, 10],
  ])
  expect(jobs[0]).toMatchObject({ expiresAt: expect.any(Date) })
  expect(jobs[3]).toMatchObject({ expiresAt: null })
})

test('the queue may be computed from the input', async () => {
  await using t = await setup()
  const { mill } = t
  const sorted = defineJob('sorted', { input: typed<string>(), queue: (to) => to })
  await mill.queues.set('slow', { priority: 9 })
  const slow = await mill.enqueue(sorted, 'slow')
  const fast = await mill.enqueue(sorted, 'fast')
  expect(await mill.jobs.get(slow.id)).toMatchObject({ queue: 'slow', priority: 9 })
  expect(await mill.jobs.get(fast.id)).toMatchObject({ queue: 'fast', priority: 5 })
})

test('queues.set() replaces all defaults, {} removes them, and existing jobs keep their options', async () => {
  await using t = await setup()
  const { mill } = t
  await mill.queues.set('mail', { priority: 'low', lease: '5m' })
  const first = await mill.enqueue(plain)
  await mill.queues.set('mail', { priority: 'high' })
  const second = await mill.enqueue(plain)
  await mill.queues.set('mail', {})
  const third = await mill.enqueue(plain)
  const jobs = await Promise.all([first, second, third].map(({ id }) => mill.jobs.get(id)))
  expect(jobs.map((job) => job?.priority)).toEqual([8, 2, 5])
})

test('a client without a worker uses new defaults after at most five seconds', async () => {
  await using t = await manualSetup()
  await using other = await setup({ schema: t.schema })
  const { mill, clock } = t
  const before = await mill.enqueue(plain)
  await other.mill.queues.set('mail', { priority: 0 })
  const soon = await mill.enqueue(plain)
  clock.advance(5_000)
  const later = await mill.enqueue(plain)
  const jobs = await Promise.all([before, soon, later].map(({ id }) => mill.jobs.get(id)))
  expect(jobs.map((job) => job?.priority)).toEqual([5, 5, 0])
})

test('a client with a worker uses new defaults at once, after a notification', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const worker = t.mill.worker({ queues: ['none'] }).handle(plain, () => undefined)
  await worker.start()
  await other.mill.queues.set('mail', { priority: 0 })
  await until(async () => {
    const { id } = await t.mill.enqueue(plain)
    return (await t.mill.jobs.get(id))?.priority === 0
  })
})

test('enqueue reads the defaults only now and then, and enqueueMany and jobs enqueued by runs use them too', async () => {
  await using t = await setup()
  const { mill, schema } = t
  await mill.queues.set('mail', { priority: 7 })
  using statements = watchStatements(schema)
  const created = await mill.enqueueMany(plain, Array.from({ length: 50 }))
  for (let count = 0; count < 20; count += 1) await mill.enqueue(plain)
  expect(statements.count('read_queues')).toBeLessThanOrEqual(2)
  expect(await mill.jobs.get(created[49]?.id ?? '')).toMatchObject({ priority: 7 })
  const parent = defineJob('parent')
  const handlers = defineHandlers().handle(parent, (_, run) => run.enqueue(plain))
  await mill.enqueue(parent)
  await mill
    .worker({ queues: ['default'] })
    .use(handlers)
    .start()
  await until(async () => {
    const { rows } = await t.sql.query('select 1 from ready where priority <> 7')
    const { rows: all } = await t.sql.query('select 1 from ready')
    return rows.length === 0 && all.length === 71
  })
})

test('enqueue in a transaction on the single connection of an embedded database does not block', async () => {
  await using db = await startMigratedPglite()
  await using mill = await open(db, { migrate: 'auto', logger: false })
  await mill.queues.set('mail', { priority: 3 })
  const created = await db.transaction((tx) => mill.in(tx).enqueue(plain))
  expect(await mill.jobs.get(created.id)).toMatchObject({ priority: 3 })
})

test('unreadable defaults in a row are ignored, the others are used', async () => {
  await using t = await setup()
  const { mill, sql } = t
  await sql.query(
    `insert into queues (queue, defaults) values
       ('mail', '{"priority": 6, "lease": "soon", "colour": "red"}'), ('odd', '[1, "\\u0000"]')`,
  )
  // Any change by this client makes it read the defaults again.
  await mill.queues.resume('odd')
  const { id } = await mill.enqueue(plain)
  expect(await mill.jobs.get(id)).toMatchObject({ priority: 6 })
})

test.each([
  [{ priority: 10 }, '"priority" got 10'],
  [{ retry: { failures: 0 } }, '"retry.failures" got 0'],
  [{ queue: 'mail' }, 'queues.set() has no such option'],
  [{ lease: '-1s' }, '"lease" got "-1s"'],
  [{ expires: new Date(1e12) }, 'for a queue, pass a duration'],
  [null, 'expected an object with the options'],
])('queues.set() rejects %j before any statement is sent', async (defaults, message) => {
  await using t = await setup()
  // @ts-expect-error -- from JavaScript anything may come
  await expect(t.mill.queues.set('mail', defaults)).rejects.toThrow(message)
  expect(await t.mill.queues.list()).toEqual([])
})
