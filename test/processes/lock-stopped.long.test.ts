import { expect, test } from 'vitest'
import { startLockerProcess } from '../support/locker-process.ts'
import { NEVER_MS, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

test('a process suspended past the ttl of its lock finds the lock lost and its token outdated', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await using first = await startLockerProcess({ ...bench, name: 'one', ttl: 1_500 })
  first.send('lock')
  const { token } = await first.waitFor('held')
  first.signal('SIGSTOP')

  const second = await mill.lock('one', { ttl: '30s', wait: '1m' })
  expect(second.token).toBeGreaterThan(token ?? Infinity)
  first.signal('SIGCONT')
  first.send('renew')
  first.send('release')

  expect(await first.waitFor('lost')).toEqual({ what: 'lost', code: 'LOCK_LOST' })
  expect(await first.waitFor('renewed')).toEqual({ what: 'renewed', applied: false })
  expect(await first.waitFor('released')).toEqual({ what: 'released', applied: false })
  const { rows } = await sql.query<{ token: string }>('select token from locks')
  expect(rows).toEqual([{ token: String(second.token) }])
  expect(second.signal.aborted).toBe(false)
  expect(await second.release()).toBe(true)
})

test('killed processes that waited for a lock do not block those behind them, and a killed holder does only for its ttl', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await using holder = await startLockerProcess({ ...bench, name: 'one', ttl: 3_000 })
  await using dead = await startLockerProcess({ ...bench, name: 'one', ttl: NEVER_MS })
  holder.send('lock')
  await holder.waitFor('held')
  dead.send('lock')
  const waiting = async () => (await sql.query('select 1 from lock_waiters')).rows.length
  await until(async () => (await waiting()) === 1)
  const waited = mill.lock('one', { ttl: '30s', wait: '1m' })
  await until(async () => (await waiting()) === 2)
  dead.signal('SIGKILL')
  holder.signal('SIGKILL')
  const lock = await waited
  expect(await lock.release()).toBe(true)
})
