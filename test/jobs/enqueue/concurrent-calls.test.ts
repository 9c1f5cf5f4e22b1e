import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate } from 'node:timers/promises'
import type { Client } from 'pg'
import postgres from 'postgres'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineJob, defineOutbox, defineStream, typed } from '../../../src/index.ts'
import type { Producer } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import type { Gate } from '../../support/gate.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'

const plain = defineJob('plain', { input: z.number().positive() })
const MESSAGES = 'select payload from outbox_line join jobs on id = job_id order by position'

async function column({ sql }: Setup, text: string): Promise<unknown[]> {
  return (await sql.query({ text, rowMode: 'array' })).rows.flat()
}

/** The validation of 1 waits for the gate. */
function slowSchema(validation: Gate) {
  return z.number().refine(async (n) => n !== 1 || validation.enter('1').then(() => true))
}

test('calls in a transaction keep their order if a schema is asynchronous', async () => {
  await using t = await setup()
  using validation = gate()
  const schema = slowSchema(validation)
  const outbox = defineOutbox('outbox', { message: schema, key: () => 'k', onDead: 'continue' })
  const stream = defineStream('stream', { data: schema })
  const latest = defineJob('latest', { input: schema, dedup: () => 'k' })
  const receiver = defineJob('receiver', { signals: { number: schema } })
  const { id } = await t.mill.enqueue(receiver)
  await t.sql.query('begin')
  const calls = [1, 2].flatMap((n) => [
    t.mill.in(t.sql).send(outbox, n),
    t.mill.in(t.sql).publish(stream, n),
    t.mill.in(t.sql).enqueue(latest, n),
    t.mill.in(t.sql).signal(receiver, id, 'number', n),
  ])
  // A call outside of the transaction does not wait for them.
  await t.mill.enqueue(plain, 1)
  validation.open()
  await Promise.all(calls)
  await t.sql.query('commit')
  expect({
    messages: await column(t, MESSAGES),
    events: (await t.mill.streams.read(stream)).map(({ data }) => data),
    signals: await column(t, 'select value from signals order by id'),
    latest: await column(t, `select payload from jobs where kind = 'latest'`),
  }).toEqual({ messages: [1, 2], events: [1, 2], signals: [1, 2], latest: [2] })
})

test.each(['in', 'outside of'])(
  'calls %s a transaction keep their order while the defaults of queues are read',
  async (where) => {
    // The first call logs a warning when its read has ended. The call that is made then needs another read.
    const warn = (): void => void calls.push(producer.send(outbox, 2))
    await using t = await manualSetup({ logger: { debug() {}, info() {}, warn, error() {} } })
    const outbox = defineOutbox('outbox', {
      message: typed<number>(),
      key: () => 'k',
      onDead: 'continue',
    })
    t.clock.advance(6_000)
    await t.sql.query('begin')
    const producer: Producer = where === 'in' ? t.mill.in(t.sql) : t.mill
    const calls: Promise<unknown>[] = []
    const expiring = { delay: '2h', expires: new Date(0) } as const
    await Promise.all([producer.enqueue(plain, 1, expiring), producer.send(outbox, 1)])
    await Promise.all(calls)
    await t.sql.query('commit')
    expect(await column(t, MESSAGES)).toEqual([1, 2])
  },
)

test.each(['rollback', 'rollback to part'])(
  'calls that are still waiting at a "%s" write nothing',
  async (rollback) => {
    await using t = await manualSetup()
    await t.mill.enqueue(plain, 9)
    await t.sql.query('begin; savepoint part')
    const calls = [1, 2, -3, 4].map((n) => t.mill.in(t.sql).enqueue(plain, n))
    await Promise.all(calls).catch(() => t.sql.query(rollback))
    await Promise.allSettled(calls)
    await t.sql.query('commit')
    expect(await column(t, 'select payload from jobs')).toEqual([9])
  },
)

test.each<[string, (producer: Producer) => Promise<unknown>]>([
  ['enqueue', (producer) => producer.enqueue(plain, 1)],
  ['an enqueue with a key', (producer) => producer.enqueue(plain, 1, { dedup: 'k' })],
  ['publish', (producer) => producer.publish(defineStream('stream', { data: typed<1>() }), 1)],
  ['send', (producer) => producer.send(defineOutbox('outbox', { message: typed<1>() }), 1)],
])('postgres.js 3 rolls back %s that was not awaited before a throw', async (_, call) => {
  await using t = await manualSetup()
  const sql = postgres(t.url, { max: 1 })
  onTestFinished(() => sql.end())
  await t.mill.enqueue(plain, 9)
  let settled: Promise<unknown> | undefined
  const transaction = sql.begin(async (tx) => {
    settled = Promise.allSettled([call(t.mill.in(tx))])
    throw new Error('declined')
  })
  await expect(transaction).rejects.toThrow('declined')
  await settled
  const written = 'select payload from jobs union all select data from event_inbox'
  expect(await column(t, written)).toEqual([9])
})

test('a call that outlasts its transaction is not written in the next one of the client', async () => {
  await using t = await setup()
  using validation = gate()
  const slow = defineJob('slow', { input: slowSchema(validation) })
  await t.sql.query('begin')
  const producer = t.mill.in(t.sql)
  const late = producer.enqueue(slow, 1)
  await t.sql.query('rollback')
  await t.sql.query('begin')
  validation.open()
  await expect(late).rejects.toThrow('its transaction has ended')
  await producer.enqueue(slow, 2)
  await t.sql.query('commit')
  expect(await column(t, 'select payload from jobs')).toEqual([2])
})

test('one `query` object may serve several transactions, of which only one rolls back', async () => {
  await using t = await setup()
  using validation = gate()
  const slow = defineJob('slow', { input: slowSchema(validation) })
  const other = await t.session()
  const context = new AsyncLocalStorage<Client>()
  const db = {
    query: (text: string, values: unknown[]) => (context.getStore() ?? t.sql).query(text, values),
  }
  await Promise.all([t.sql.query('begin'), other.query('begin')])
  const late = t.mill.in(db).enqueue(slow, 1)
  const kept = context.run(other, () => t.mill.in(db).enqueue(plain, 2))
  await t.sql.query('rollback; begin')
  validation.open()
  await expect(late).rejects.toThrow('its transaction has ended')
  await kept
  await t.mill.in(db).enqueue(plain, 3)
  await Promise.all([t.sql.query('commit'), other.query('commit')])
  expect(await column(t, 'select payload from jobs order by payload::text')).toEqual([2, 3])
})

test('a call rejects even if the inputs of another call wait for it', async () => {
  await using t = await manualSetup()
  await t.sql.query('begin')
  const invalid = t.mill
    .in(t.sql)
    .enqueue(plain, -1)
    .catch(() => 'rejected')
  async function* inputs(): AsyncGenerator<number> {
    await setImmediate()
    t.clock.advance(5_000)
    if ((await invalid) === 'rejected') yield 1
  }
  expect(await t.mill.in(t.sql).enqueueMany(plain, inputs())).toHaveLength(1)
  await t.sql.query('rollback')
})
