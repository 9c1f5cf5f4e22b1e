import { Pool } from 'pg'
import postgres from 'postgres'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createId, timeOfId } from '../../src/core/id.ts'
import { ClosedError, defineHandlers, defineJob, defineStream, typed } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { gate } from '../support/gate.ts'
import { startPglite } from '../support/pglite.ts'
import { afterMinutes, handlers, now, ENVIRONMENTS, remind, welcome } from './shop.ts'

const orders = defineStream('orders', { data: typed<number>() })

describe.each(ENVIRONMENTS)('%s', { tags: ['slow'] }, (_environment, open) => {
  test.each(['reset', 'close'] as const)('nothing of a test is left after %s', async (end) => {
    await using first = await open()
    await first.enqueue(remind, 'old')
    await first.queues.pause('default')
    await first.schedule('tick', { kind: remind, input: 'tick', every: '1m', overlap: 'allow' })
    await first.publishMany(
      orders,
      Array.from({ length: 101 }, (_, data) => ({ data })),
    )
    expect(await first.published(orders)).toHaveLength(101)
    first.advance('1d')
    await first[end]()
    await using mill = end === 'reset' ? first : await open()
    expect([mill.now, mill.schema]).toEqual([now, first.schema])
    await mill.enqueue(remind, 'new')
    await mill.publish(orders, 7)
    expect(await mill.drain(handlers, { for: '1h' })).toMatchObject([{ input: 'new' }])
    expect(await mill.streams.read(orders)).toMatchObject([{ offset: 1, data: 7 }])
  })

  test('tests that run at once see only their own jobs, and a closed client writes no more', async () => {
    const [one, other] = await Promise.all([open(), open()])
    await Promise.all([one.enqueue(remind, 'one'), other.enqueue(remind, 'other')])
    expect([await one.enqueued(remind), await other.enqueued(remind)]).toEqual([['one'], ['other']])
    await Promise.all([one.close(), other.close()])
    await expect(one.enqueue(remind, 'late')).rejects.toThrow(ClosedError)
    await expect(one.reset()).rejects.toThrow(ClosedError)
    await expect(one.drain(handlers)).rejects.toThrow(ClosedError)
  })

  test('each leak is named, and a reset ends them all, also a handler that hangs', async () => {
    await using mill = await open()
    using held = gate()
    await mill.enqueue(welcome, 'broken')
    await mill.drain(handlers, { for: '1h' })
    await mill.enqueue(welcome, 'waits')
    await mill.enqueue(remind, 'hangs')
    await mill.worker().handle(remind, held.enter).start()
    await mill.tryLock('held', { ttl: '1m' })
    await mill.withLock('released', { ttl: '1m' }, async () => {})
    await mill.publish(orders, 1)
    await mill.subscribe(orders, { as: 'totals' })[Symbol.asyncIterator]().next()
    await expect.poll(() => held.now).toBe(1)
    expect((await mill.leaks()).map(({ type }) => type)).toEqual([
      'consumer',
      'dead',
      'lock',
      'pending',
      'running',
      'worker',
    ])
    expect(await mill.leaks({ ignore: ['pending', 'worker'] })).toHaveLength(4)
    await expect(mill.assertNoLeaks()).rejects.toThrow(
      '("welcome") is dead; its last error: no mail',
    )
    await mill.reset()
    await mill.assertNoLeaks()
  })
})

test('assertions match a part of the input, see only pending jobs, and say what they found', async () => {
  const ship = defineJob('ship', {
    input: typed<{ to: { city: string; zip: number }; items: number[] }>(),
  })
  await using mill = await testMill({ now })
  await mill.enqueue(ship, { to: { city: 'Oslo', zip: 1 }, items: [1, 2] }, { delay: '5m' })
  const job = await mill.assertEnqueued(ship, { to: { city: 'Oslo' }, items: [1, 2] })
  expect(job.dueAt).toEqual(afterMinutes(5))
  await mill.assertNotEnqueued(ship, { items: [1] })
  await expect(mill.assertEnqueued(ship, { to: { city: 'Rome' } })).rejects.toThrow(
    /Rome.*but found.*Oslo/s,
  )
  await expect(mill.assertNotEnqueued(ship)).rejects.toThrow('expected no pending job "ship"')
  await mill.jobs.cancel(job.id)
  await expect(mill.assertEnqueued(ship)).rejects.toThrow('none of this kind')
})

test(
  'enqueued returns more than a page, in order, and a spy sees the call',
  { tags: ['slow'] },
  async () => {
    await using mill = await testMill()
    const spy = vi.spyOn(mill, 'enqueueMany')
    const names = Array.from({ length: 1_100 }, (_, index) => String(index))
    await mill.enqueueMany(remind, names)
    expect(await mill.enqueued(remind)).toEqual(names)
    expect(spy).toHaveBeenCalledOnce()
  },
)

test.each([1, 2])(
  'a table that a handler created is gone for the next test: %i',
  { tags: ['slow'] },
  async () => {
    await using mill = await testMill()
    await mill.enqueue(remind, 'ada')
    const creating = defineHandlers().handle(remind, (_name, run) =>
      run.transaction((tx) => tx.query('create table mine ()')),
    )
    expect(await mill.drain(creating)).toMatchObject([{ outcome: 'completed' }])
  },
)

test(
  "tests share the application's PGlite, its transactions and its tables",
  { tags: ['slow'] },
  async () => {
    await using database = await startPglite()
    await using mill = await testMill({ database })
    await using other = await testMill({ database })
    await database.transaction(async (tx) => {
      await tx.exec('create table users as select 1 as id')
      await mill.in(tx).enqueue(remind, 'ada')
    })
    expect(await other.drain(handlers)).toEqual([])
    expect(await mill.drain(handlers)).toHaveLength(1)
    await mill.close()
    await using next = await testMill({ database })
    expect(next.schema).toBe(mill.schema)
    expect((await database.query('table users')).rows).toEqual([{ id: 1 }])
  },
)

test(
  'any table of a test schema is emptied, but none in a schema that only has such a name',
  { tags: ['slow'] },
  async () => {
    const database = new Pool({ connectionString: await databaseOfFile() })
    onTestFinished(() => database.end())
    await using mill = await testMill({ database })
    const [parents, offspring] = [`${mill.schema}.parents`, `${mill.schema}.offspring`]
    await database.query(
      `create table ${parents} (id int primary key); create table ${offspring} (id int references ${parents})`,
    )
    const fill = `insert into ${parents} values (1); insert into ${offspring} values (1)`
    await database.query(fill)
    await mill.reset()
    expect((await database.query(`table ${parents}`)).rows).toEqual([])
    await mill.close()
    await database.query(`${fill}; comment on schema ${mill.schema} is null`)
    await using next = await testMill({ database })
    expect(next.schema).not.toBe(mill.schema)
    expect((await database.query(`table ${parents}`)).rows).toEqual([{ id: 1 }])
  },
)

test('it works with postgres.js, and with jobs that SQL enqueued', { tags: ['slow'] }, async () => {
  const database = postgres(await databaseOfFile())
  onTestFinished(() => database.end())
  await using mill = await testMill({ database })
  await database.begin((tx) => mill.in(tx).enqueue(welcome, 'busy'))
  await database.unsafe(`select ${mill.schema}.enqueue('remind', '"by SQL"')`)
  expect(await mill.drain(handlers, { for: '2d' })).toHaveLength(4)
})

test(
  'ids have the time of the test, and none of its future stays behind',
  { tags: ['slow'] },
  async () => {
    createId(Date.now())
    await using mill = await testMill({ now })
    expect(timeOfId((await mill.enqueue(remind, 'ada')).id)).toBe(now.getTime())
    mill.advance('5000w')
    await mill.enqueue(remind, 'ada')
    await mill.close()
    expect(timeOfId(createId(Date.now()))).toBeLessThanOrEqual(Date.now())
  },
)

test(
  'invalid arguments are rejected, and the error says how to fix them',
  { tags: ['slow'] },
  async () => {
    // @ts-expect-error -- each test gets a schema
    await expect(testMill({ schema: 'millrace' })).rejects.toThrow('no such option')
    await expect(testMill({ now: new Date('never') })).rejects.toThrow('the Date is invalid')
    await using mill = await testMill({ now })
    expect(() => mill.advance(afterMinutes(-1))).toThrow('cannot go back')
    await expect(mill.drain([])).rejects.toThrow('defineHandlers()')
    await expect(mill.drain(handlers, { limit: 0 })).rejects.toThrow('at least 1')
    // @ts-expect-error -- a name is not a kind
    await expect(mill.assertNotEnqueued('welcom')).rejects.toThrow('defineJob()')
    // @ts-expect-error -- no such type
    await expect(mill.leaks({ ignore: ['jobs'] })).rejects.toThrow('pending, running')
  },
)
