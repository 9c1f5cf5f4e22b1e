import { expect, test } from 'vitest'
import { defineJob, EventsTrimmedError } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import { numbered, orders, range } from '../../support/streams.ts'
import { createPool } from './pool.ts'

const ship = defineJob('ship')

test.each([
  ['mill', true],
  ['tx', false],
  ['mill beside a library', true],
  ['mill.in(tx) of a library', false],
])('an enqueue on %s in a failed batch leaves no job; it rejects: %s', async (on, rejects) => {
  const codes: unknown[] = []
  const warn = (facts: object): void => void ('code' in facts && codes.push(facts.code))
  await using bench = await setup({ logger: { warn, error() {}, info() {}, debug() {} } })
  const { mill } = bench
  await mill.publish(orders, { n: 1 })
  async function fail(tx: Pick<typeof mill, 'enqueue'>): Promise<void> {
    await (on.includes('tx') ? tx : mill).enqueue(ship)
    throw new Error('out of stock')
  }
  const consuming = on.includes('library')
    ? mill.consume(orders, { as: 'a', transaction: await createPool() }, (_, tx) =>
        fail(mill.in(tx)),
      )
    : mill.consume(orders, { as: 'a' }, (_, tx) => fail(tx))
  await expect(consuming).rejects.toThrow(rejects ? 'Call it on tx' : 'out of stock')
  expect(await mill.jobs.count({ kind: ship })).toMatchObject({ value: 0 })
  expect(codes).toEqual(rejects ? ['enqueue-outside-transaction'] : [])
})

test('a rebuild from offset 1 throws if events were trimmed, also after a restart', async () => {
  await using bench = await setup()
  const { mill } = bench
  await mill.publishMany(orders, numbered(1, 5))
  await mill.streams.read(orders)
  await mill.streams.trim(orders, { before: 4 })
  const rebuild = () => mill.consume(orders, { as: 'v2', from: 1 }, () => expect.unreachable())
  await expect(rebuild()).rejects.toThrow(EventsTrimmedError)
  await expect(rebuild()).rejects.toThrow(EventsTrimmedError)
})

test('a loop that is aborted and awaited before the client closes acknowledges its last event', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await mill.publishMany(orders, numbered(1, 5))
  const stop = new AbortController()
  for await (const { offset } of mill.subscribe(orders, { as: 'a', signal: stop.signal })) {
    if (offset === 2) stop.abort()
    await sql.query('select pg_sleep(0.05)')
  }
  await mill.close()
  expect((await sql.query('select saved_offset::int as n from consumers')).rows).toEqual([{ n: 2 }])
})

test('events that are published after the update of a row are in the order of the updates', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  await sql.query('create table counter as select 0 as n')
  const pool = await createPool()
  async function increment(): Promise<void> {
    const tx = await pool.connect()
    try {
      await tx.query('begin')
      const { rows } = await tx.query(`update ${schema}.counter set n = n + 1 returning n`)
      await mill.in(tx).publish(orders, rows[0])
      await tx.query('commit')
    } finally {
      tx.release()
    }
  }
  await Promise.all(range(1, 12).map(increment))
  expect((await mill.streams.read(orders)).map(({ data }) => data.n)).toEqual(range(1, 12))
})
