// @module-tag slow
import { expect, test } from 'vitest'
import { simulate } from './simulate.ts'

const run = (sessions: (string | number)[][], seed = 1) =>
  simulate<string[]>('simulation/sessions-program.ts', seed, sessions)
const lock = (key: number) => `begin; select pg_advisory_xact_lock(${key})`

test('SQL sees the virtual time, and `now` is the start of the transaction', async () => {
  const times = `select to_char(now(), 'YYYY MI ') || to_char(clock_timestamp(), 'MI') as value`
  expect(await run([[60, 'begin', 120, times]])).toEqual(['180 s, session 0: 2030 01 03'])
})

test('a lock timeout fires in virtual time, also in a function that catches it', async () => {
  const catching = `create function try() returns text language plpgsql set lock_timeout = '20s' as $$
    begin perform pg_advisory_xact_lock(1); return 'locked';
    exception when lock_not_available then return 'caught'; end $$`
  expect(
    await run([
      [lock(1), 30],
      [1, 'set lock_timeout = 10000', lock(1)],
      [1, catching, `select try() || ', ' || try() as value`],
    ]),
  ).toEqual(['11 s, session 1: 55P03', '30 s, session 2: caught, locked'])
})

test('an idle transaction is ended, and releases its locks', async () => {
  expect(
    await run([
      [lock(1), `set local idle_in_transaction_session_timeout = '1min'`, 100],
      [1, lock(1), 1, `select 'locked' as value`],
    ]),
  ).toEqual(['60 s, session 0: 25P03', '61 s, session 1: locked'])
})

test('a deadlock fails one of its transactions', async () => {
  expect(
    await run([
      [lock(1), 1, lock(2)],
      [lock(2), 5, lock(1)],
    ]),
  ).toEqual(['6 s, session 1: 40P01'])
})

test('a session can notify another one at its commit, and terminate it', async () => {
  const terminate = `select pg_terminate_backend(pid) from pg_stat_activity where query = 'listen news'; commit`
  expect(
    await run([
      ['listen news', 10],
      [1, `begin; select pg_notify('news', 'hello')`, 2, 'commit', 2, terminate],
    ]),
  ).toEqual(['3 s, session 0: hello', '5 s, session 0: 57P01'])
})

test('the seed decides a race between sessions that one commit unblocks', async () => {
  const racing = [1, `select pg_advisory_xact_lock_shared(1), nextval('turns') as value`]
  const sessions = [
    ['create sequence turns', lock(1), 2, 'commit'],
    ...Array.from({ length: 8 }, () => racing),
  ]
  const first = await run(sessions)
  expect(first).toHaveLength(8)
  expect(await run(sessions)).toEqual(first)
  expect(await run(sessions, 2)).not.toEqual(first)
})
