import type { Client } from 'pg'
import { expect, test } from 'vitest'
import { typed } from '../../src/core/schema.ts'
import { bind } from '../../src/database/statement.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { defineOutbox } from '../../src/outbox/outbox.ts'
import { skipHalted } from '../../src/outbox/outbox-admin-statements.ts'
import { takeTurns } from '../../src/outbox/turn-statements.ts'
import type { TurnRow } from '../../src/outbox/turn-statements.ts'
import { retryJobs } from '../../src/jobs/change/retry-statements.ts'
import { untilBlocked } from '../support/blocked.ts'
import { assertEachJobInOneTable, setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'

const mails = defineOutbox('mails', { message: typed<string>(), key: () => 'k', onDead: 'halt' })
const KEYS = JSON.stringify([{ kind: 'mails', key: 'k' }])

/** Makes the next message of each key due, in a session of the test, as a worker would. */
async function runTakeTurns(t: Setup, session: Client, keys = '[]'): Promise<TurnRow | undefined> {
  const params = { keys, most: 100, hint_until: '-infinity', now: new Date().toISOString() }
  const { text, values } = bind(takeTurns, params, createNamespace(t.schema))
  const { rows } = await session.query<TurnRow>(text, [...values])
  return rows[0]
}

/** Ends a pending message as a run would, but without a notification. */
async function end(t: Setup, id: string, state: 'completed' | 'dead'): Promise<void> {
  await t.sql.query(
    `with gone as (delete from ready where job_id = $1 returning *)
     insert into finished (job_id, state, reason, kind, queue, run, failures, finished_at)
     select job_id, $2::text, case $2::text when 'dead' then 'failed' end, kind, queue, 1, 0, now() from gone`,
    [id, state],
  )
}

async function due(t: Setup): Promise<readonly string[]> {
  const { rows } = await t.sql.query<{ payload: string }>(
    `select j.payload::text as payload from ready r join jobs j on j.id = r.job_id
     where r.due_at < 'infinity' order by 1`,
  )
  return rows.map(({ payload }) => payload.replaceAll('"', ''))
}

async function send(t: Setup, ...names: readonly string[]): Promise<readonly string[]> {
  const ids: string[] = []
  for (const name of names) ids.push((await t.mill.send(mails, name)).id)
  return ids
}

test('if two sessions choose the next message of a key at once, only one message becomes due', async () => {
  await using t = await setup()
  await send(t, 'a')
  const [one, other] = [await t.session(), await t.session()]
  await one.query('begin')
  expect(await runTakeTurns(t, one)).toMatchObject({ given: 1 })
  await send(t, 'b')
  const second = runTakeTurns(t, other)
  await untilBlocked(t.sql)
  await one.query('commit')
  // It did nothing for this key, so the new message is still to be handled.
  expect(await second).toMatchObject({ given: 0, is_more: true })
  expect(await due(t)).toEqual(['a'])
  expect(await runTakeTurns(t, other)).toMatchObject({ given: 0, is_more: false })
  expect(await due(t)).toEqual(['a'])
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('if a session dies before it commits the next message, another session chooses it', async () => {
  await using t = await setup()
  await send(t, 'a')
  const [one, other] = [await t.session(), await t.session()]
  await one.query('begin')
  await runTakeTurns(t, one)
  expect(await runTakeTurns(t, other)).toMatchObject({ given: 0, is_busy: true })
  await one.query('rollback')
  expect(await runTakeTurns(t, other)).toMatchObject({ given: 1 })
})

test('a message that arrives while another session finds its key empty still becomes due', async () => {
  await using t = await setup()
  const [a = ''] = await send(t, 'a')
  const [one, other] = [await t.session(), await t.session()]
  await runTakeTurns(t, one)
  await end(t, a, 'completed')
  await one.query('begin')
  expect(await runTakeTurns(t, one, KEYS)).toMatchObject({ given: 0 })
  await send(t, 'b')
  // The first session has locked the head, so the second has to try again.
  expect(await runTakeTurns(t, other)).toMatchObject({ given: 0, is_more: true })
  await one.query('commit')
  expect(await runTakeTurns(t, other)).toMatchObject({ given: 1 })
  expect(await due(t)).toEqual(['b'])
})

test('a statement that stalls while other sessions continue makes no second message due', async () => {
  await using t = await setup()
  const other = defineOutbox('mails', {
    message: typed<string>(),
    key: () => 'x',
    onDead: 'continue',
  })
  const [a = ''] = await send(t, 'a', 'b')
  const [late, holder] = [await t.session(), await t.session()]
  await runTakeTurns(t, t.sql)
  await end(t, a, 'completed')
  const { id: x } = await t.mill.send(other, 'x1')
  // It stops while it updates key k. In its snapshot x1 is the first message and key x has no head.
  await t.sql.query(`
    create function stand_still() returns trigger language plpgsql as
      $$begin perform pg_advisory_xact_lock(77); return new; end$$;
    create trigger stand_still before update on outbox_heads
      for each row when (new.key = 'k') execute function stand_still()`)
  await holder.query('select pg_advisory_lock(77)')
  const moving = runTakeTurns(t, late, KEYS)
  await untilBlocked(t.sql)
  // Meanwhile other sessions deliver all messages of key x, and it is empty again.
  const keys = JSON.stringify([{ kind: 'mails', key: 'x' }])
  expect(await runTakeTurns(t, t.sql, keys)).toMatchObject({ given: 1 })
  await end(t, x, 'completed')
  await runTakeTurns(t, t.sql, keys)
  expect((await t.sql.query(`select from outbox_heads where key = 'x'`)).rows).toEqual([])
  await holder.query('select pg_advisory_unlock(77)')
  expect(await moving).toMatchObject({ given: 1, is_more: true })
  expect(await due(t)).toEqual(['b'])
  // The head it wrote for the ended message holds up no other.
  await t.mill.send(other, 'x2')
  expect(await runTakeTurns(t, t.sql)).toMatchObject({ given: 1 })
  expect(await due(t)).toEqual(['b', 'x2'])
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('the first message of a key is not changed if another session changed it meanwhile', async () => {
  await using t = await setup()
  const [a = ''] = await send(t, 'a', 'b')
  const [one, other] = [await t.session(), await t.session()]
  await runTakeTurns(t, one)
  await end(t, a, 'completed')
  await one.query('begin')
  expect(await runTakeTurns(t, one, KEYS)).toMatchObject({ given: 1 })
  expect(await runTakeTurns(t, other, KEYS)).toMatchObject({ given: 0, is_more: true })
  await one.query('commit')
  expect(await due(t)).toEqual(['b'])
  expect(await runTakeTurns(t, other, KEYS)).toMatchObject({ given: 0, is_more: false })
})

test('if a message is cancelled just as it becomes due, the next one of its key follows', async () => {
  await using t = await setup()
  const [a = ''] = await send(t, 'a', 'b')
  const [one, other] = [await t.session(), await t.session()]
  await other.query('begin')
  await other.query('select from ready where job_id = $1 for update', [a])
  // The cancelling session has locked the row, so nothing becomes due yet, and `is_more` says so.
  expect(await runTakeTurns(t, one)).toMatchObject({ given: 0, is_more: true })
  await other.query('commit')
  await t.mill.jobs.cancel(a)
  expect(await runTakeTurns(t, one, KEYS)).toMatchObject({ given: 1, is_more: false })
  expect(await due(t)).toEqual(['b'])
})

test('cancelled messages of a key are skipped, however many', async () => {
  await using t = await setup()
  const names = Array.from({ length: 25 }, (_, nth) => `cancelled ${nth}`)
  const [first = '', ...ids] = await send(t, 'first', ...names, 'last')
  await runTakeTurns(t, t.sql)
  await t.mill.jobs.cancel(ids.slice(0, 25))
  await end(t, first, 'completed')
  const results: unknown[] = []
  for (let nth = 0; nth < 4; nth += 1) results.push((await runTakeTurns(t, t.sql, KEYS))?.given)
  expect(results).toEqual([0, 0, 1, 0])
  expect(await due(t)).toEqual(['last'])
})

test('a dead message that is retried just as it is skipped is not lost', async () => {
  await using t = await setup()
  const [a = ''] = await send(t, 'a', 'b')
  await runTakeTurns(t, t.sql)
  await end(t, a, 'dead')
  const [one, other] = [await t.session(), await t.session()]
  const now = new Date().toISOString()
  const at = createNamespace(t.schema)
  const skip = bind(
    skipHalted,
    { outbox: 'mails', key: 'k', id: null, by: null, why: null, hint_until: '-infinity', now },
    at,
  )
  const redrive = bind(
    retryJobs,
    {
      ids: `{${a}}`,
      states: '{dead}',
      plans: '[]',
      is_forced: false,
      discards_signals: false,
      keeps_time: false,
      keeps_refusal: false,
      by: null,
      why: null,
      hint_until: '-infinity',
      now,
    },
    at,
  )
  await one.query('begin')
  await one.query(redrive.text, [...redrive.values])
  const skipped = other.query(skip.text, [...skip.values])
  await untilBlocked(t.sql)
  await one.query('commit')
  expect((await skipped).rows).toEqual([])
  expect(await runTakeTurns(t, t.sql)).toMatchObject({ given: 1 })
  expect(await due(t)).toEqual(['a'])
  await end(t, a, 'dead')
  // The other way round: first skipped, then retried by another session.
  await one.query('begin')
  await one.query(skip.text, [...skip.values])
  const redriven = other.query(redrive.text, [...redrive.values])
  await untilBlocked(t.sql)
  await one.query('commit')
  expect((await redriven).rows).toEqual([{ job_id: a }])
  expect(await runTakeTurns(t, t.sql)).toMatchObject({ given: 1 })
  expect(await due(t)).toEqual(['a'])
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('a waiting message that is rescheduled keeps its position in its key', async () => {
  await using t = await setup()
  const [a = '', b = ''] = await send(t, 'a', 'b')
  await runTakeTurns(t, t.sql)
  expect(await t.mill.jobs.reschedule(b, { delay: 0 })).toMatchObject({ matched: 1, applied: 1 })
  expect(await due(t)).toEqual(['a'])
  await t.mill.jobs.reschedule(b, { delay: '1h' })
  await end(t, a, 'completed')
  await runTakeTurns(t, t.sql, KEYS)
  const [reason] = (await t.mill.jobs.explain(b)).reasons
  expect(reason).toMatchObject({ code: 'not-due', because: 'scheduled' })
})

test('a retried message takes the turn from a later one that is pending, which keeps its backoff', async () => {
  await using t = await setup()
  const [a = '', b = ''] = await send(t, 'a', 'b', 'c')
  await t.mill.jobs.cancel(a)
  await runTakeTurns(t, t.sql)
  await t.sql.query(
    `update ready set run = 1, failures = 1, reason = 'retry', due_at = '2100-01-01', slot = 'own' where job_id = $1`,
    [b],
  )
  const inBackoff = await t.mill.jobs.get(b)
  await t.mill.jobs.retry(a)
  expect(await due(t)).toEqual([])
  expect((await t.sql.query('select from ready where slot is not null')).rows).toEqual([])
  await runTakeTurns(t, t.sql)
  expect(await due(t)).toEqual(['a'])
  await end(t, a, 'completed')
  await runTakeTurns(t, t.sql, KEYS)
  expect(await t.mill.jobs.get(b)).toEqual(inBackoff)
})

test('a retry leaves the turn with an earlier message, and with one that is being claimed', async () => {
  await using t = await setup()
  const [a = '', b = '', c = ''] = await send(t, 'a', 'b', 'c')
  await t.mill.jobs.cancel([a, c])
  await runTakeTurns(t, t.sql)
  await t.mill.jobs.retry(c)
  expect(await due(t)).toEqual(['b'])
  const claim = await t.session()
  await claim.query('begin')
  await claim.query('select from ready where job_id = $1 for update', [b])
  await t.mill.jobs.retry(a)
  await claim.query('commit')
  await runTakeTurns(t, t.sql)
  expect(await due(t)).toEqual(['b'])
})
