import { expect, test } from 'vitest'
import { defineJob, defineOutbox, typed } from '../../src/index.ts'
import { pruneMessages, skipHalted } from '../../src/outbox/outbox-admin-statements.ts'
import { orderMessage } from '../../src/outbox/send-statements.ts'
import { takeTurns } from '../../src/outbox/turn-statements.ts'
import { statementSetup } from '../support/statement-setup.ts'
import type { StatementSetup } from '../support/statement-setup.ts'

// A message is named by its key and its position, as in `a1`.
const options = { message: typed<string>(), key: (name: string) => name.slice(0, 1) }
const mails = defineOutbox('mails', { ...options, onDead: 'halt' })
const texts = defineOutbox('texts', { ...options, onDead: 'halt' })
const NO_HINTS = { hint_until: '-infinity' }
const NAME = `(select payload #>> '{}' from jobs where id = job_id)`

const names = async (t: StatementSetup, from: string) =>
  (await t.rows(`select ${NAME} from ${from}`)).join(' ')
const due = (t: StatementSetup) => names(t, `ready where due_at < 'infinity'`)
const skip = (t: StatementSetup, key: string) =>
  t.run(skipHalted, { outbox: 'mails', key, id: null, by: 'ann', why: null, ...NO_HINTS })

function turn(t: StatementSetup, ...ended: readonly string[]): Promise<unknown[]> {
  const keys = JSON.stringify(ended.map((key) => ({ kind: 'mails', key })))
  return t.run(takeTurns, { keys, most: 100, ...NO_HINTS })
}

/** The first message of each key is due. `a0` has the same key as `a1`, in another outbox. */
async function withMessages(messages: string): Promise<StatementSetup> {
  const t = await statementSetup()
  await t.mill.send(texts, 'a0')
  await turn(t)
  for (const name of messages.split(' ')) await t.mill.send(mails, name)
  await turn(t)
  return t
}

async function end(t: StatementSetup, state: string, messages: string): Promise<void> {
  await t.sql.query(
    `with gone as (delete from ready where ${NAME} = any ($1) returning *)
     insert into finished (job_id, state, reason, kind, queue, run, failures, finished_at)
     select job_id, $2::text, case $2::text when 'dead' then 'failed' end, kind, queue, 1, 0, now() from gone`,
    [messages.split(' '), state],
  )
}

test('each key of a batch advances by the state of its own head', async () => {
  await using t = await withMessages('a1 a2 a3 b1 b2 c1 c2 d1 e1 e2 f1 f2 g1 g2')
  expect(await due(t)).toBe('a0 a1 b1 c1 d1 e1 f1 g1')
  await end(t, 'dead', 'b1 c1 g1')
  await end(t, 'completed', 'a1 d1')
  await t.sql.query(`
    update outbox_line set halts = false where key = 'c';
    with claimed as (delete from ready where ${NAME} = 'e1' returning *)
    insert into leases (job_id, worker, queue, kind, started_at, lease_ends_at, due_at, lease_ms, run, failures, priority)
    select job_id, 'w', queue, kind, now(), now(), due_at, 1000, 1, 0, priority from claimed`)
  await skip(t, 'g')
  expect(await turn(t, 'a', 'b', 'c', 'd', 'e', 'f')).toMatchObject([{ given: 3, is_more: false }])
  expect(await due(t)).toBe('a0 a2 c2 f1 g2')
  expect(await names(t, 'outbox_heads')).toBe('a0 a2 b1 c2 e1 f1 g2')
  expect(await names(t, 'outbox_line where is_over')).toBe('c1 g1')
  expect(await names(t, 'outbox_line where not is_over')).toBe('a0 a2 a3 b1 b2 c2 e1 e2 f1 f2 g2')
  expect(await names(t, `ready where xmax <> '0' and reason = 'line'`)).toBe('')
  expect(await turn(t, 'd')).toMatchObject([{ given: 0, is_more: false }])
  expect(t.hints.filter((hint) => hint.startsWith('due'))).toEqual([])
})

test.each(['outbox_heads', 'ready'])(
  'a turn needs another call while %s is locked',
  async (table) => {
    await using t = await withMessages('a1 a2')
    await end(t, 'completed', 'a1')
    expect(await t.whileLocked(table, () => turn(t, 'a'))).toMatchObject([
      { given: 0, is_more: true },
    ])
    await turn(t, 'a')
    expect(await due(t)).toBe('a0 a2')
  },
)

test('a skip passes only the dead head that halts its key, and only once', async () => {
  await using t = await withMessages('a1 b1 c1 d1 e1')
  await end(t, 'dead', 'a0 a1 b1 c1 e1')
  await end(t, 'completed', 'd1')
  await t.sql.query(`
    update outbox_line set halts = false where key = 'c';
    update finished set acknowledged_at = now(), acknowledged_by = 'bob' where ${NAME} = 'e1'`)
  const sent = t.hints.length
  const skipped = []
  for (const key of ['a', 'a', 'c', 'd', 'e']) skipped.push((await skip(t, key)).length)
  expect(skipped).toEqual([1, 0, 0, 0, 1])
  expect(await names(t, 'outbox_line where is_over')).toBe('a1 e1')
  expect(await names(t, `finished where acknowledged_by = 'ann'`)).toBe('a1')
  await t.run(skipHalted, {
    outbox: 'mails',
    key: 'b',
    id: null,
    by: null,
    why: null,
    hint_until: 'infinity',
  })
  expect(t.hints.slice(sent)).toEqual(['outbox'])
})

test('pruning deletes only passed messages without a record, after its cursor', async () => {
  await using t = await withMessages('b1 c1 d1 e1')
  await t.sql.query(`
    update outbox_line set is_over = key <> 'c';
    update outbox_line set job_id = 'deleted ' || key where key in ('b', 'c', 'd')`)
  const [after = ''] = await t.rows(`select position from outbox_line where key = 'b'`)
  await t.run(pruneMessages, { after, most: 100 })
  expect(await t.rows('select key from outbox_line')).toEqual(['a', 'b', 'c', 'e'])
})

test('a job that becomes a message changes no other job', async () => {
  await using t = await statementSetup()
  const plain = defineJob('plain')
  await t.mill.enqueue(plain)
  const { id } = await t.mill.enqueue(plain)
  await t.run(orderMessage, { id, key: 'a', halts: true, options: null, ...NO_HINTS })
  expect(await t.rows(`select job_id from ready where reason = 'line'`)).toEqual([id])
  expect(await t.rows(`select id from jobs where dedup_key = 'a'`)).toEqual([id])
  expect(t.hints).not.toContain('outbox')
})

test('one call replaces a head and begins a new key', async () => {
  await using t = await withMessages('a1 a2')
  await end(t, 'completed', 'a1')
  await t.mill.send(mails, 'b1')
  await turn(t, 'a')
  expect(await due(t)).toBe('a0 a2 b1')
})

test('a turn does not wait for a session that is writing the head', async () => {
  await using t = await withMessages('a1 a2')
  await end(t, 'completed', 'a1')
  await t.sql.query('begin; update outbox_heads set job_id = job_id')
  expect(await turn(t, 'a')).toMatchObject([{ given: 0, is_more: true }])
})

test('a key needs another call if all messages of one scan have ended', async () => {
  const ended = 'a1 a2 a3 a4 a5 a6 a7 a8 a9 a10'
  await using t = await withMessages(`${ended} a11`)
  await end(t, 'completed', ended)
  expect(await turn(t, 'a')).toMatchObject([{ given: 0, is_more: true }])
  await turn(t, 'a')
  expect(await due(t)).toBe('a0 a11')
})

test('a new head keeps its backoff, and a dead one needs no further call', async () => {
  await using t = await withMessages('a1 a2 b1 b2')
  await end(t, 'completed', 'a1 b1')
  await end(t, 'dead', 'b2')
  await t.sql.query(`update ready set reason = 'retry', due_at = '2100-01-01' where ${NAME} = 'a2'`)
  expect(await turn(t, 'b')).toMatchObject([{ given: 0, is_more: false }])
  await turn(t, 'a')
  expect(await names(t, `ready where due_at = '2100-01-01'`)).toBe('a2')
})

test('a key whose ended head is locked stays undecided, and its new message stays in the inbox', async () => {
  await using t = await withMessages('a1')
  await end(t, 'completed', 'a1')
  expect(await t.whileLocked('outbox_heads', () => turn(t, 'a'))).toMatchObject([{ is_more: true }])
  await t.mill.send(mails, 'a2')
  await t.whileLocked('outbox_heads', () => turn(t))
  expect(await names(t, 'outbox_inbox')).toBe('a2')
})
