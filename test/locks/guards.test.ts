import { expect, test } from 'vitest'
import { createNamespace } from '../../src/database/namespace.ts'
import { renewLocks } from '../../src/locks/lock-statements.ts'
import { createLockTable } from '../../src/locks/lock-table.ts'
import { createRecentClockJump } from '../../src/locks/recent-clock-jump.ts'
import { executorOn } from '../support/executor.ts'
import { manualSetup, NOON } from '../support/mill.ts'

// A client checks its locks before it sends a request. These tests send the requests that were delayed after that check.

const TTL_MS = 10_000

async function lockSetup() {
  const t = await manualSetup()
  const executor = await executorOn(t, t.clock)
  const recentClockJump = createRecentClockJump(t.clock, () => 0)
  const table = createLockTable({ executor, recentClockJump, announce: false })
  return {
    ...t,
    table,
    take: (name: string, holder: string, waiting: string[] = []) =>
      table.take({ name, holder, ttlMs: TTL_MS }, waiting),
    renew: (...locks: { name: string; holder: string; ttl_ms: number }[]) =>
      executor.lane('lock').run(renewLocks, { locks: JSON.stringify(locks) }),
    async waiters() {
      const { rows } = await t.sql.query('select name, holder from lock_waiters order by 1, 2')
      return rows.map(({ name, holder }) => `${name} ${holder}`)
    },
    async [Symbol.asyncDispose]() {
      await executor[Symbol.asyncDispose]()
      await t[Symbol.asyncDispose]()
    },
  }
}

test('an expired lock cannot be renewed or released, and its holder acquires it anew', async () => {
  await using t = await lockSetup()
  await t.take('x', 'a')
  t.clock.advance(TTL_MS)
  expect(await t.renew({ name: 'x', holder: 'a', ttl_ms: TTL_MS })).toEqual([])
  expect(await t.table.release([{ name: 'x', holder: 'a' }])).toEqual(new Set())
  expect(await t.mill.locks.release('x')).toBe(false)
  await t.take('x', 'a')
  expect(await t.mill.locks.list()).toMatchObject([{ acquiredAt: new Date(NOON + TTL_MS) }])
})

test('the holder of an expired lock does not overtake a waiter', async () => {
  await using t = await lockSetup()
  await t.take('x', 'b')
  t.clock.advance(TTL_MS - 1)
  await t.take('x', 'a', ['a'])
  t.clock.advance(1)
  expect(await t.take('x', 'b')).toMatchObject({ token: null })
})

test("a renewal gives each lock its holder's ttl, also beside the request of a former holder", async () => {
  await using t = await lockSetup()
  for (const name of ['x', 'y', 'z']) await t.take(name, 'b')
  await t.renew(
    { name: 'x', holder: 'a', ttl_ms: 90_000 },
    { name: 'x', holder: 'b', ttl_ms: 20_000 },
    { name: 'y', holder: 'b', ttl_ms: 30_000 },
  )
  const locks = await t.mill.locks.list()
  expect(locks.map(({ expiresAt }) => expiresAt.getTime() - NOON)).toEqual([20_000, 30_000, TTL_MS])
})

test('a waiter is behind only the earlier, live waiters of its own lock', async () => {
  await using t = await lockSetup()
  for (const name of ['x', 'y']) await t.take(name, 'holder')
  await t.take('x', '1 dead', ['1 dead'])
  t.clock.advance(5_000)
  await t.take('y', '2 other', ['2 other'])
  await t.take('x', '3 earlier', ['3 earlier', '5 later'])
  expect(await t.take('x', '4 own', ['4 own'])).toMatchObject({ token: null, ahead: 1 })
})

test('a waiter keeps its position until it gets the lock, gives up or dies', async () => {
  await using t = await lockSetup()
  for (const name of ['x', 'y']) {
    await t.take(name, 'holder')
    await t.take(name, '0 dead', ['0 dead', 'dead'])
  }
  await t.take('x', 'a', ['a', 'b'])
  t.clock.advance(5_000)
  await t.take('x', 'c', ['c', 'd'])
  await t.table.leave('x', ['d'])
  await t.table.leave('y', ['c'])
  expect(await t.waiters()).toEqual([
    'x 0 dead',
    'x a',
    'x b',
    'x c',
    'x dead',
    'y 0 dead',
    'y dead',
  ])
  await t.table.release([{ name: 'x', holder: 'holder' }])
  await t.take('x', 'a', ['a', 'b'])
  // A dead waiter goes when one behind it takes the lock.
  expect(await t.waiters()).toEqual(['x b', 'x c', 'x dead', 'y 0 dead', 'y dead'])
})

test('an attempt on a held lock does not lock its row, which renewals would skip', async () => {
  await using t = await lockSetup()
  await t.take('x', 'a')
  await t.take('x', 'b')
  expect((await t.sql.query('select xmax::text from locks')).rows).toEqual([{ xmax: '0' }])
})

test('locks.release() releases only the named lock, only with its token, and only once', async () => {
  await using t = await lockSetup()
  await using behind = await manualSetup({ schema: t.schema })
  await t.take('other', 'a')
  const token = (await t.take('x', 'b')).token ?? 0
  t.clock.advance(1)
  expect(await t.mill.locks.release('x', { token: token - 1 })).toBe(false)
  expect(await t.mill.locks.release('x', { token })).toBe(true)
  expect(await behind.mill.locks.release('x')).toBe(false)
  expect(await t.mill.locks.list()).toMatchObject([{ name: 'other' }])
})

test('a run that has ended marks only its own lock as outlived', async () => {
  await using t = await lockSetup()
  await t.take('x', 'successor')
  await t.take('y', 'a')
  expect(await t.table.markOutlived({ name: 'x', holder: 'a' }, 'job')).toEqual([])
  expect(await t.table.markOutlived({ name: 'y', holder: 'a' }, 'job')).toHaveLength(1)
})

test.each([
  ['listen', ['lock x', 'unlock y']],
  ['poll', []],
] as const)('with wake: %s, releases send the notifications %j', async (wake, expected) => {
  await using t = await manualSetup({ wake })
  const listener = await t.session()
  const received: unknown[] = []
  listener.on('notification', ({ payload }) => received.push(payload))
  const { channel } = createNamespace(t.schema)
  await listener.query(`listen "${channel}"`)
  await t.mill.withLock('x', { ttl: '1m' }, () => {})
  await t.mill.tryLock('y', { ttl: '1m' })
  await t.mill.locks.release('y')
  await t.sql.query(`notify "${channel}", 'end'`)
  await expect.poll(() => received).toContain('end')
  expect(received).toEqual([...expected, 'end'])
})
