import { expect, test } from 'vitest'
import { untilBlocked } from '../../support/blocked.ts'
import { setup } from '../../support/mill.ts'
import { numbered, orders, savedOffset } from '../../support/streams.ts'
import { until } from '../../support/until.ts'

test('a consumer waits for a name created in an application’s open transaction, without delaying other consumers', async () => {
  await using bench = await setup()
  const { mill, sql, session } = bench
  await mill.publishMany(orders, numbered(1, 9))
  const held = mill.subscribe(orders, { as: 'held', lease: '1s' })[Symbol.asyncIterator]()
  await held.next()
  await sql.query('begin')
  await mill.in(sql).saveOffset(orders, 'new', 4)
  const created = mill.subscribe(orders, { as: 'new' })[Symbol.asyncIterator]().next()
  await untilBlocked(await session())
  await held.next()
  await until(async () => (await savedOffset(mill, 'held')) === 1)
  await sql.query('commit')
  expect(await created).toMatchObject({ value: { offset: 5 } })
})

test(
  'a consumer releases its name without waiting for an application’s open transaction',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql } = bench
    await mill.publishMany(orders, numbered(1, 9))
    const left = mill.subscribe(orders, { as: 'left' })
    const leaving = left[Symbol.asyncIterator]()
    await leaving.next()
    await leaving.next()
    const held = mill.subscribe(orders, { as: 'held', lease: '1s' })[Symbol.asyncIterator]()
    await held.next()
    await until(async () => (await savedOffset(mill, 'left')) === 1)
    await sql.query('begin')
    await mill.in(sql).saveOffset(orders, 'left', 4)
    const closing = left.close()
    await held.next()
    await until(async () => (await savedOffset(mill, 'held')) === 1)
    await closing
    await sql.query('commit')
  },
)

test(
  'saving an offset that an open transaction has locked does not delay other names',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { mill } = t
    await mill.publishMany(orders, numbered(1, 9))
    await mill.streams.read(orders)
    const held = await t.session()
    await held.query('begin')
    await mill.in(held).saveOffset(orders, 'a', 4)
    const waiting = mill.saveOffset(orders, 'a', 7)
    await untilBlocked(t.sql)
    await mill.saveOffset(orders, 'b', 5)
    await held.query('commit')
    await waiting
    expect(await mill.streams.consumers(orders)).toMatchObject([
      { as: 'a', offset: 7 },
      { as: 'b', offset: 5 },
    ])
  },
)

test(
  'an offset that is being saved when the client closes is saved',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { mill, sql } = t
    await mill.publishMany(orders, numbered(1, 9))
    await mill.streams.read(orders)
    const held = await t.session()
    await held.query('begin')
    await mill.in(held).saveOffset(orders, 'a', 4)
    const waiting = Promise.all([
      mill.saveOffset(orders, 'a', 7),
      mill.streams.save(orders, 'a', 8),
    ])
    await untilBlocked(sql)
    const closed = mill.close()
    // Long enough for one attempt to time out and the next to start.
    await sql.query('select pg_sleep(1.2)')
    await held.query('commit')
    await waiting
    await closed
    const { rows } = await sql.query('select saved_offset::int4 as saved from consumers')
    expect(rows).toEqual([{ saved: 8 }])
  },
)
