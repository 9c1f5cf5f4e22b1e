import type { Client } from 'pg'
import { describe, expect, test } from 'vitest'
import { defineJob, defineOutbox, typed } from 'millrace'
import { untilBlocked } from '../../support/blocked.ts'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { claimWithSql } from '../../support/transitions.ts'

const input = typed<string>()
const keys = (prefix: string, length = 1_001) => Array.from({ length }, (_, n) => `${prefix}${n}`)

async function begin(t: Setup): Promise<Client> {
  const session = await t.session()
  await session.query('begin')
  return session
}

/** Locks on tables and indexes are left out: the schema bounds them. */
async function countLocks(session: Client): Promise<number> {
  const { rows } = await session.query(
    `select from pg_locks where pid = pg_backend_pid() and locktype <> 'relation'`,
  )
  return rows.length
}

describe.each(['live', 'record'] as const)('scope %s', { tags: ['slow'] }, (scope) => {
  const order = defineJob('order', {
    input,
    dedup: { key: String, scope },
    keep: { completed: '7d' },
  })
  const refund = defineJob('refund', {
    input,
    dedup: { key: String, scope },
    keep: { completed: '7d' },
  })

  test('large transactions with disjoint keys hold bounded locks, and never wait for each other', async () => {
    await using t = await setup()
    const [one, other] = [await begin(t), await begin(t)]
    for (const [page, size] of [500, 500, 500, 10, 1_001].entries()) {
      await t.mill.in(one).enqueueMany(page < 3 ? order : refund, keys(`a${page}-`, size))
      await t.mill.in(other).enqueueMany(page < 3 ? refund : order, keys(`b${page}-`, size))
    }
    for (const key of keys('single', 20)) await t.mill.in(one).enqueue(order, key)
    expect(await countLocks(one)).toBeLessThan(1_010)
    expect(await countLocks(other)).toBeLessThan(1_010)
    expect(await t.mill.enqueue(order, 'c')).toMatchObject({ outcome: 'inserted' })
  })

  test.each([
    ['small', 'large'],
    ['large', 'small'],
    ['large', 'large'],
  ])('a %s transaction keeps its key from a %s one, and can use it again', async (...sizes) => {
    await using t = await setup()
    // No call writes to a running job, so only the key's lock can make one wait.
    const { id } = await t.mill.enqueue(order, 'shared')
    await claimWithSql(t.sql, id)
    const [holder, waiter] = [await begin(t), await begin(t)]
    if (sizes[0] === 'large') await t.mill.in(holder).enqueueMany(order, keys('a'))
    await t.mill.in(holder).enqueue(order, 'shared')
    if (sizes[1] === 'large') await t.mill.in(waiter).enqueueMany(order, keys('b'))
    const waiting = t.mill.in(waiter).enqueue(order, 'shared')
    await untilBlocked(t.sql)
    await t.mill.in(holder).enqueue(order, 'shared')
    await holder.query('commit')
    expect(await waiting).toMatchObject({ id, outcome: 'kept' })
    await waiter.query('commit')
    expect(await countLocks(waiter)).toBe(1)
  })

  test.each(['commit; begin', 'rollback to page'])(
    'after "%s" a small call writes no lock row',
    async (end) => {
      await using t = await setup()
      const session = await begin(t)
      await session.query('savepoint page')
      await t.mill.in(session).enqueueMany(order, keys('a'))
      await session.query(`${end}; delete from throttles`)
      await t.mill.in(session).enqueue(order, 'b')
      expect((await session.query(`select from throttles where kind = ''`)).rowCount).toBe(0)
    },
  )

  test('a key can be used again after its job from a large call has ended', async () => {
    await using t = await setup()
    const [first] = await t.mill.enqueueMany(order, keys('a'))
    await t.mill.jobs.cancel(first?.id ?? '')
    if (scope === 'record') await t.mill.jobs.remove(first?.id ?? '')
    expect(await t.mill.enqueue(order, 'a0')).toMatchObject({ outcome: 'inserted' })
  })
})

test(
  'other dedup keys, throttles and outbox keys take no room in the lock table',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const pending = defineJob('pending', {
      input,
      dedup: { key: String, scope: 'pending' },
    })
    const throttled = defineJob('throttled', { input, dedup: { key: String, throttle: '1m' } })
    const outbox = defineOutbox('outbox', { message: input, key: String, onDead: 'continue' })
    const session = await begin(t)
    const mill = t.mill.in(session)
    for (const key of keys('a', 30)) {
      await mill.enqueue(pending, key)
      await mill.enqueueMany(pending, [key])
      await mill.enqueue(throttled, key)
      await mill.send(outbox, key)
    }
    // Runs the outbox's trigger, which otherwise waits for the commit.
    await session.query('set constraints all immediate')
    expect(await countLocks(session)).toBeLessThan(5)
  },
)

test('only four transactions at a time hold a lock for each of many keys', async () => {
  await using t = await setup()
  const order = defineJob('order', { input, dedup: { key: String, scope: 'live' } })
  const counts: number[] = []
  for (const prefix of 'abcdef') {
    const session = await begin(t)
    for (const page of 'xyz') await t.mill.in(session).enqueueMany(order, keys(prefix + page, 40))
    counts.push(await countLocks(session))
  }
  expect(counts.map((count) => count > 50)).toEqual([true, true, true, true, false, false])
})

test(
  'at repeatable read, transactions with the same keys succeed beside many others',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const order = defineJob('order', {
      input,
      dedup: { key: String, scope: 'record' },
      keep: { completed: '7d' },
    })
    await t.mill.enqueueMany(order, keys('shared', 60))
    for (const prefix of 'abcd')
      await t.mill.in(await begin(t)).enqueueMany(order, keys(prefix, 60))
    const sessions = [await t.session(), await t.session()]
    for (const session of sessions)
      await session.query('begin isolation level repeatable read; select')
    for (const session of sessions) {
      await t.mill.in(session).enqueueMany(order, keys('shared', 60))
      await session.query('commit')
    }
    expect((await t.mill.jobs.count()).value).toBe(60)
  },
)

test('a transaction holds 1 000 key locks, one permit and two locks for the kind', async () => {
  await using t = await setup()
  const order = defineJob('order', { input, dedup: { key: String, scope: 'live' } })
  const session = await begin(t)
  // Jobs that are due would add the lock of their notification.
  for (const [page, size] of [500, 500, 1, 10].entries())
    await t.mill.in(session).enqueueMany(order, keys(`${page}-`, size), { delay: '1h' })
  const { rowCount } = await session.query(
    `select from pg_locks where pid = pg_backend_pid() and locktype = 'advisory'`,
  )
  expect(rowCount).toBe(1_003)
})
