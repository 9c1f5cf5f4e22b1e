// @module-tag slow
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { gate } from '../support/gate.ts'
import { manualSetup, setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import {
  startFlow,
  child,
  childrenOf,
  deleteChildren,
  endOf,
  flow,
  untilSuspended,
  workOnChildren,
} from './flows.ts'

/** Holds each statement that has changed the link of a first child, until `release`. */
async function holdFirstLinks(t: Setup) {
  const key = `hashtext('${t.schema}')`
  await t.sql.query(`
    create function hold() returns trigger language plpgsql as $$ begin perform pg_advisory_xact_lock_shared(${key}); return new; end $$;
    create trigger hold after update on children for each row when (new.position <= 1) execute function hold();
    select pg_advisory_lock(${key})`)
  const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`
  return {
    untilWaiting: (sessions: number) =>
      until(async () => ((await t.sql.query(waiting)).rowCount ?? 0) >= sessions),
    release: () => t.sql.query(`select pg_advisory_unlock(${key})`),
  }
}

test('the report of the last child is committed before that of the one before it', async () => {
  await using t = await manualSetup()
  await using other = await manualSetup({ schema: t.schema })
  const id = await startFlow(t.mill, (run) => run.callMany(child, [1, 2], { settled: true }))
  const [first = '', last = ''] = await childrenOf(t.sql, id, 2)
  await untilSuspended(t.sql, id)
  const held = await holdFirstLinks(t)
  const slow = other.mill.jobs.cancel(first)
  await held.untilWaiting(1)
  await t.mill.jobs.cancel(last)
  // Makes the worker scan the signals, and the parent check its children.
  await t.sql.query('begin')
  await t.mill.in(t.sql).signal(flow, id, 'other')
  await t.sql.query('commit')
  await until(async () => (t.clock.advance(20), (await t.mill.jobs.get(id))?.run === 2))
  await untilSuspended(t.sql, id, 2)
  await held.release()
  await slow

  expect(await endOf(t, id)).toEqual({ completed: 0, dead: 0, cancelled: 2 })
})

test('a child is retried manually while its parent retries it: one waits for the other', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, (run) => run.call(child, 1))
  const [childId = ''] = await childrenOf(t.sql, id)
  await t.mill.jobs.cancel(id)
  await endOf(t, childId)
  const held = await holdFirstLinks(t)
  await t.mill.jobs.retry(id)
  await held.untilWaiting(1)
  const manualRetry = t.mill.jobs.retry(childId)
  await held.untilWaiting(2)
  await held.release()

  expect(await manualRetry).toMatchObject({ matched: 1, applied: 0 })
})

test('a child that completes after it was cancelled is not started again when its record is gone', async () => {
  await using t = await setup()
  using slow = gate()
  await workOnChildren(t.mill, () => slow.enter('once').then(() => 'a result'))
  const id = await startFlow(t.mill, (run) => run.call(child, 1))
  await untilSuspended(t.sql, id)
  await until(() => slow.now)
  await t.mill.jobs.cancel(id)
  slow.open()
  await deleteChildren(t)
  await t.mill.jobs.retry(id)

  expect(await endOf(t, id)).toBe('a result')
  expect(slow.names).toEqual(['once'])
})

test('callMany ends if it has neither children nor inputs after a retry', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, (run) => run.callMany(child, run.number === 1 ? [1] : []))
  await untilSuspended(t.sql, id)
  await t.mill.jobs.cancel(id)
  await deleteChildren(t)
  await t.mill.jobs.retry(id)
  expect(await endOf(t, id)).toEqual({ completed: 0, dead: 0, cancelled: 0 })
})

test('a sleep that has lost a race does not overtake a winner that is slow to request its step', async () => {
  await using t = await manualSetup()
  const winners: string[] = []
  const id = await startFlow(t.mill, async (run) => {
    await run.step('first', () => 1)
    const work = async () => {
      for (let turn = 0; turn < 3; turn += 1) await nextTurn()
      return run.step('work', () => 'work')
    }
    winners.push(await Promise.race([work(), run.sleep('limit', '1s').then(() => 'too late')]))
    await run.waitFor('go')
  })
  await untilSuspended(t.sql, id)
  await until(() => (t.clock.advance(50), winners.length === 2))
  await untilSuspended(t.sql, id, 2)
  await t.mill.signal(flow, id, 'go')
  await endOf(t, id)
  expect(winners).toEqual(['work', 'work', 'work'])
})
