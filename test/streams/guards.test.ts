import { describe, expect, test } from 'vitest'
import {
  moveConsumer,
  releaseConsumer,
  renewConsumer,
  saveOffset,
  takeConsumer,
} from '../../src/streams/consume/consumer-statements.ts'
import { deleteConsumer, trimEvents } from '../../src/streams/inspect/admin-statements.ts'
import { publishEvents } from '../../src/streams/publish/publish-statements.ts'
import { defineStream, typed } from '../../src/index.ts'
import { statementSetup } from '../support/statement-setup.ts'
import type { StatementSetup } from '../support/statement-setup.ts'
import { numbered, orders } from '../support/streams.ts'

const refunds = defineStream('refunds', { data: typed<{ n: number }>() })
const KEY = { stream: 'orders', consumer: 'a' }
const HELD = { ...KEY, token: 1, offset: 5 }
const ALL = 'select * from consumers'

type Write = (t: StatementSetup) => Promise<unknown>
const take: Write = (t) => t.run(takeConsumer, { ...KEY, holder: 'new', lease_ms: 1_000 })
const remove: Write = (t) => t.run(deleteConsumer, { ...KEY, by: null, why: null })
const renew: Write = (t) => t.run(renewConsumer, { ...HELD, lease_ms: 1_000 })
const release: Write = (t) => t.run(releaseConsumer, { ...HELD, is_announced: false })
const move: Write = (t) => t.run(moveConsumer, { ...HELD, began_at: 2 })

/** Three consumers with expired leases, which differ only in their stream or name. */
async function withConsumers(): Promise<StatementSetup> {
  const t = await statementSetup()
  await t.sql.query(`
    insert into consumers (stream, consumer, holder, lease_ends_at, saved_offset, token)
    select *, 'old', '2000-01-01', 2, 1 from (values ('orders', 'a'), ('orders', 'b'), ('refunds', 'a')) c`)
  return t
}

async function withEvents(): Promise<StatementSetup> {
  const t = await statementSetup()
  await t.mill.publishMany(orders, numbered(1, 6))
  await t.mill.publishMany(
    refunds,
    Array.from({ length: 9 }, (_, index) => ({ data: { n: index + 1 } })),
  )
  await t.mill.streams.read(orders)
  await t.mill.streams.read(refunds)
  return t
}

const IN_USE = [`lease_ends_at = '2100-01-01'`]
const LOST = ['token = 2', 'holder = null, lease_ends_at = null']

describe.each<readonly [string, Write, readonly string[]]>([
  ['taking', take, IN_USE],
  ['deleting', remove, IN_USE],
  ['renewing', renew, LOST],
  ['releasing', release, LOST],
  ['moving', move, [...LOST, 'saved_offset = 3']],
])('%s a consumer', (_name, write, obstacles) => {
  test('changes no other consumer', async () => {
    await using t = await withConsumers()
    const [own, ...others] = await t.rows(ALL)
    await write(t)
    const after = await t.rows(ALL)
    expect(after).not.toContain(own)
    expect(after.slice(-2)).toEqual(others)
  })

  test.each(obstacles)('neither changes nor locks a row with %s', async (obstacle) => {
    await using t = await withConsumers()
    await t.sql.query(`update consumers set ${obstacle}`)
    // A lock leaves its transaction in `xmax`.
    const read = () => t.rows('select *, xmax from consumers')
    const before = await read()
    await write(t)
    expect(await read()).toEqual(before)
  })
})

test.each(Object.entries({ take, remove, renew, release }))(
  '%s skips a locked consumer',
  async (_name, write) => {
    await using t = await withConsumers()
    const before = await t.rows(ALL)
    await t.whileLocked('consumers', () => write(t))
    expect(await t.rows(ALL)).toEqual(before)
  },
)

test.each([true, false])(
  'events and releases send hints only on request: %s',
  async (is_announced) => {
    await using t = await withConsumers()
    const events = JSON.stringify([{ stream: 'orders', id: 'e', data: '1' }])
    await t.run(publishEvents, { events, is_announced })
    await t.run(releaseConsumer, { ...HELD, is_announced })
    expect(t.hints).toEqual(is_announced ? ['stream orders', 'consumer orders'] : [])
  },
)

test('a saved offset goes neither back nor beyond the end of its own stream', async () => {
  await using t = await withEvents()
  for (const offset of [4, 7, 3]) await t.run(saveOffset, { ...KEY, offset })
  expect(await t.rows('select saved_offset from consumers')).toEqual(['4'])
})

test('a batch of a trim stays within its stream and bounds, and keeps the last event', async () => {
  await using t = await withEvents()
  const batch = { stream: 'orders', after: 0, before: null, since: null, most: 100 }
  const left = () => t.rows(`select event_offset from events where stream = 'orders'`)
  await t.run(trimEvents, { ...batch, after: 1, most: 2 })
  expect(await left()).toEqual(['1', '4', '5', '6'])
  await t.run(trimEvents, { ...batch, before: 4 })
  expect(await left()).toEqual(['4', '5', '6'])
  await t.sql.query(`update events set published_at = '2000-01-01' where event_offset = 4`)
  await t.run(trimEvents, { ...batch, since: '2001-01-01' })
  expect(await left()).toEqual(['5', '6'])
  await t.run(trimEvents, batch)
  expect(await left()).toEqual(['6'])
  expect(await t.mill.streams.read(refunds)).toHaveLength(9)
})
