import { expect, test } from 'vitest'
import { typed } from '../../../src/core/schema.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { assertEachJobInOneTable, countRows, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { claimWithSql } from '../../support/transitions.ts'
import { proxyTo } from '../../support/proxy.ts'
import { watchStatements } from '../../support/statements.ts'

interface Item {
  readonly key?: string | undefined
  readonly n: number
}

const input = typed<Item>()
const dedup = ({ key }: Item): string | undefined => key
const item = defineJob('item', { input, dedup })
const live = defineJob('item', { input, dedup: { key: dedup, scope: 'live' } })

async function waiting(t: Setup): Promise<Item[]> {
  const { rows } = await t.sql.query<{ payload: Item }>(
    'select payload from jobs join ready on id = job_id order by ready.dedup_key, id',
  )
  return rows.map(({ payload }) => payload)
}

test('results are in the order of the call, whatever the order of the keys', async () => {
  await using t = await setup()
  const old = await t.mill.enqueue(item, { key: 'b', n: 0 })
  const results = await t.mill.enqueueMany(item, [
    { key: 'c', n: 1 },
    { n: 2 },
    { key: 'b', n: 3 },
    { key: 'a', n: 4 },
    { n: 5 },
    { key: 'c', n: 6 },
    { key: 'c', n: 7 },
  ])
  const outcomes = results.map(({ outcome }) => outcome).join(' ')
  expect(outcomes).toBe('inserted inserted replaced inserted inserted replaced replaced')
  expect(results[2]?.id).toBe(old.id)
  expect(results[5]?.id).toBe(results[0]?.id)
  expect(results[6]?.id).toBe(results[0]?.id)
  expect(new Set(results.map(({ asked }) => asked)).size).toBe(7)
  expect((await waiting(t)).filter(({ key }) => key !== undefined)).toEqual([
    { key: 'a', n: 4 },
    { key: 'b', n: 3 },
    { key: 'c', n: 7 },
  ])
})

test('an id passed twice in one call, with one key or two, is one job', async () => {
  await using t = await setup()
  const id = '01JZZZZZZZZZZZZZZZZZZZZZZZ'
  const inputs = [
    { key: 'a', n: 1 },
    { key: 'a', n: 2 },
    { key: 'b', n: 3 },
  ]
  const results = await t.mill.enqueueMany(item, inputs, () => ({ id }))
  expect(results.map(({ outcome }) => outcome)).toEqual(['inserted', 'kept', 'kept'])
  expect(await waiting(t)).toEqual([{ key: 'a', n: 1 }])
})

test.each<{ inputs: readonly { key?: string; n: number }[] }>([
  { inputs: [{ key: 'a', n: 1 }, { n: 2 }] },
  { inputs: [{ n: 1 }, { key: 'a', n: 2 }] },
  { inputs: [{ key: 'b', n: 1 }, { key: 'a', n: 2 }, { n: 3 }] },
])('when one call has an id twice, the first input is stored: $inputs', async ({ inputs }) => {
  await using t = await setup()
  const one = '01JZZZZZZZZZZZZZZZZZZZZZZZ'
  const many = '01JZZZZZZZZZZZZZZZZZZZZZZY'
  for (const each of inputs) await t.mill.enqueue(item, each, { id: one })
  await t.mill.jobs.cancel(one)
  const results = await t.mill.enqueueMany(item, inputs, () => ({ id: many }))
  expect(results.map(({ outcome }) => outcome)).toEqual([
    'inserted',
    ...inputs.slice(1).map(() => 'kept'),
  ])
  for (const id of [one, many]) expect((await t.mill.jobs.get(item, id))?.input).toEqual(inputs[0])
})

test('a call whose merge function throws writes nothing', async () => {
  await using t = await setup()
  const throwing = defineJob('item', {
    input,
    dedup,
    merge: (existing, incoming) => {
      if (incoming.input.n === 13) throw new RangeError('not 13')
      return { input: { key: 'z', n: existing.input.n + incoming.input.n } }
    },
  })
  await t.mill.enqueue(item, { key: 'z', n: 1 })
  const items = [{ key: 'a', n: 1 }, { n: 2 }, { key: 'z', n: 2 }, { key: 'z', n: 13 }]
  await expect(t.mill.enqueueMany(throwing, items)).rejects.toThrow('not 13')
  expect(await waiting(t)).toEqual([{ key: 'z', n: 1 }])
  expect((await t.sql.query('select from journal')).rowCount).toBe(0)
  const [, , third] = await t.mill.enqueueMany(throwing, items.slice(0, 3))
  expect(third?.outcome).toBe('merged')
  expect(await waiting(t)).toContainEqual({ key: 'z', n: 3 })
})

test('a call that fails in the caller’s transaction is undone as a whole, and the transaction continues', async () => {
  await using t = await setup()
  const caller = await t.session()
  const throwing = defineJob('item', {
    input,
    dedup,
    merge: () => {
      throw new RangeError('never')
    },
  })
  await t.mill.enqueue(item, { key: 'z', n: 1 })
  await caller.query('begin')
  await t.mill.in(caller).enqueueMany(item, [{ key: 'y', n: 1 }])
  const items = [{ n: 8 }, { key: 'a', n: 1 }, { key: 'z', n: 2 }]
  await expect(t.mill.in(caller).enqueueMany(throwing, items)).rejects.toThrow('never')
  expect(await t.mill.in(caller).enqueue(item, { key: 'y', n: 2 })).toMatchObject({
    outcome: 'replaced',
  })
  await caller.query('commit')
  expect(await waiting(t)).toEqual([
    { key: 'y', n: 2 },
    { key: 'z', n: 1 },
  ])
})

test(
  'two calls with the same keys in opposite orders do not deadlock',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using other = await setup({ schema: t.schema })
    // Orders in which bytes and the language of the database differ.
    const keys = ['B', 'a', 'ä', 'Z', 'z', '1', 'É', 'e', '~', '😀', '\uffff']
    const inserted: number[] = []
    for (let round = 0; round < 20; round += 1) {
      const named = keys.map((key) => ({ key: `${round % 4} ${key}`, n: round }))
      const results = await Promise.all([
        t.mill.enqueueMany(item, named),
        other.mill.enqueueMany(item, named.toReversed()),
      ])
      const outcomes = results.flat().map(({ outcome }) => outcome)
      inserted.push(outcomes.filter((outcome) => outcome === 'inserted').length)
    }
    expect(inserted).toEqual([...Array(4).fill(keys.length), ...Array(16).fill(0)])
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test(
  'a call that the server ends because of a deadlock is repeated, and takes effect once',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const caller = await t.session()
    await t.mill.enqueueMany(item, [
      { key: 'a', n: 1 },
      { key: 'b', n: 1 },
    ])
    // The application takes its locks in its own order: b first.
    await caller.query('begin')
    await caller.query(`set local deadlock_timeout = '30s'`)
    await t.mill.in(caller).enqueue(item, { key: 'b', n: 2 })
    const other = await t.session()
    await other.query('begin')
    const items = [{ n: 0 }, { key: 'a', n: 3 }, { key: 'b', n: 3 }]
    const call = t.mill.in(other).enqueueMany(item, items)
    await untilBlocked(t.sql)
    // Closes the cycle. The server aborts the call, which has the shorter deadlock timeout.
    await t.mill.in(caller).enqueue(item, { key: 'a', n: 2 })
    await caller.query('commit')
    expect((await call).map(({ outcome }) => outcome)).toEqual(['inserted', 'replaced', 'replaced'])
    await other.query('commit')
    expect((await waiting(t)).filter(({ key }) => key !== undefined)).toEqual([
      { key: 'a', n: 3 },
      { key: 'b', n: 3 },
    ])
  },
)

test('a call whose commit got no response is looked up, and takes effect once', async () => {
  await using t = await setup()
  await using proxy = await proxyTo(t.url)
  await using other = await setup({ schema: t.schema, database: proxy.url, wake: 'poll' })
  await t.mill.enqueue(item, { key: 'a', n: 0 })
  const only = async (items: readonly Item[]): Promise<string> => {
    const lost = proxy.dropResponse('commit\0')
    const results = await other.mill.enqueueMany(item, items)
    await lost
    return results.map(({ outcome }) => outcome).join(' ')
  }
  expect(await only([{ key: 'a', n: 1 }])).toBe('replaced')
  const three = [{ key: 'a', n: 2 }, { key: 'b', n: 2 }, { n: 2 }]
  expect(await only(three)).toBe('replaced inserted inserted')
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 3 })
  const { rowCount } = await t.sql.query('select from journal')
  expect(rowCount).toBe(2)
})

test('the first jobs of many keys are inserted together', { tags: ['slow'] }, async () => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  const inputs = Array.from({ length: 6_000 }, (_, n) => ({ key: `key ${n}`, n }))
  const results = await t.mill.enqueueMany(item, inputs)
  expect(results.every(({ outcome }) => outcome === 'inserted')).toBe(true)
  expect(statements.count('place_keyed')).toBe(2)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 6_000 })
})

test('waiting jobs are merged together, with the same results as one by one', async () => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  const inputs = Array.from({ length: 250 }, (_, n) => ({ key: `key ${n}`, n }))
  const first = await t.mill.enqueueMany(item, inputs, { delay: '1h', priority: 7 })
  const again = [...inputs.map(({ key }) => ({ key, n: 0 })), { key: 'key 3', n: 1 }]
  const results = await t.mill.enqueueMany(item, again, { delay: '2h', priority: 3 })
  expect(results.every(({ outcome }) => outcome === 'replaced')).toBe(true)
  expect(results.map(({ id }) => id)).toEqual([...first.map(({ id }) => id), first[3]?.id])
  expect(statements.count('merge_into_keys')).toBeGreaterThan(0)
  expect(statements.count('merge_into_keys')).toBeLessThan(10)
  const { rows } = await t.sql.query(
    `select payload ->> 'n' as n, count(*)::int as jobs, min(ready.priority) as priority, max(due_at) < now() + interval '1 hour' as is_sooner
     from ready join jobs on id = job_id group by 1 order by 1`,
  )
  expect(rows).toEqual([
    { n: '0', jobs: 249, priority: 3, is_sooner: true },
    { n: '1', jobs: 1, priority: 3, is_sooner: true },
  ])
  expect((await t.sql.query('select from journal')).rowCount).toBe(251)
})

test('the first jobs of many keys with live scope are inserted together, without a lock for each', async () => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  const held = await t.session()
  const inputs = Array.from({ length: 1_500 }, (_, n) => ({ key: `key ${n}`, n }))
  await held.query('begin')
  const results = await t.mill.in(held).enqueueMany(live, inputs)
  expect(results.every(({ outcome }) => outcome === 'inserted')).toBe(true)
  expect(statements.count('place_keyed')).toBe(1)
  // The server has room for a few thousand, for all its sessions together.
  const { rowCount } = await held.query(
    `select from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()`,
  )
  expect(rowCount).toBeLessThan(10)

  const later = t.mill.enqueue(live, { key: 'key 7', n: 0 })
  await untilBlocked(t.sql)
  await held.query('commit')
  expect(await later).toMatchObject({ id: results[7]?.id, outcome: 'replaced' })
})

test('with live scope one call keeps the running jobs of its keys, and inserts jobs for the others', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(live, { key: 'b', n: 1 })
  await claimWithSql(t.sql, id)
  const items = ['a', 'b', 'c', 'b'].map((key, n) => ({ key, n }))
  const results = await t.mill.enqueueMany(live, items)
  expect(results.map(({ outcome }) => outcome)).toEqual(['inserted', 'kept', 'inserted', 'kept'])
  expect(results[1]?.id).toBe(id)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 2, leases: 1 })
})

test('a call that waits for a key of an open transaction delays no call without keys', async () => {
  await using t = await setup()
  const holder = await t.session()
  await holder.query('begin')
  await t.mill.in(holder).enqueue(item, { key: 'a', n: 1 })
  const behind = t.mill.enqueueMany(item, [{ key: 'a', n: 2 }])
  await untilBlocked(t.sql)
  // The transaction may wait for this call, a deadlock that the server could not see.
  const [free] = await t.mill.enqueueMany(item, [{ n: 3 }])
  expect(free?.outcome).toBe('inserted')
  await holder.query('commit')
  expect(await behind).toMatchObject([{ outcome: 'replaced' }])
})
