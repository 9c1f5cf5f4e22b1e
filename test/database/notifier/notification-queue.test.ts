// @module-tag slow
import { Client } from 'pg'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { createNodePostgresEngine } from '../../../src/database/drivers/node-postgres/node-postgres.ts'
import { HINTS_FIT } from '../../../src/database/notifier/notification-queue.ts'
import { defineJob, defineOutbox, defineStream, open, typed } from '../../../src/index.ts'
import type { Mill } from '../../../src/index.ts'
import { manualReplicas } from '../../limits/replicas.ts'
import { allStatements } from '../../support/all-statements.ts'
import { postgresVersion } from '../../support/database.ts'
import { startServer } from '../../support/postgres-server.ts'
import type { TestServer } from '../../support/postgres-server.ts'
import { until } from '../../support/until.ts'
import { warningsInto } from '../../support/warnings.ts'

const order = defineJob('order', { input: typed<number>(), result: typed<number>() })
const receipt = defineJob('receipt')
const placed = defineStream('placed', { data: typed<number>() })
const webhooks = defineOutbox('webhooks', { message: typed<number>() })

// Before version 17 the queue has a fixed size of 8 GB, which is too much to fill.
const canFill = (await postgresVersion()) >= 17

let server: TestServer
let mill: Mill
// One session listens and stays in a transaction, and one of another application notifies.
let idle: Client
let other: Client

beforeAll(async () => {
  server = await startServer({ settings: { max_notify_queue_pages: '64' } })
  mill = await open(server.url(), { migrate: 'auto', logger: false })
  idle = new Client(server.url())
  other = new Client(server.url())
  await Promise.all([idle.connect(), other.connect()])
  await idle.query('listen elsewhere')
})
afterAll(async () => {
  await Promise.all([mill.close(), idle.end(), other.end()])
  await server.close()
})
afterEach(async () => {
  await idle.query('rollback')
})

async function fill(): Promise<void> {
  await idle.query('begin')
  await idle.query('select 1')
  await other.query('select pg_notification_queue_usage()')
  const payload = 'x'.repeat(7_900)
  const send = () => other.query("select pg_notify('elsewhere', $1)", [payload])
  await expect(
    (async () => {
      for (let sent = 0; sent < 200; sent += 1) await send()
    })(),
  ).rejects.toMatchObject({ code: '54000' })
}

test.runIf(canFill)(
  'statements that only send hints succeed while the notification queue is full',
  async () => {
    const { id: dead } = await mill.enqueue(order, 1)
    await mill.jobs.cancel(dead)
    await fill()
    await mill.enqueue(order, 2)
    await mill.enqueueMany(order, [3, 4, 5])
    await mill.enqueueMany(order, [6, 7], { priority: 'high' })
    await Promise.all([mill.enqueue(order, 8), mill.enqueue(receipt)])
    await mill.enqueue(order, 9, { dedup: 'nine' })
    await mill.enqueue(order, 10, { id: '01JXXXXXXXXXXXXXXXXXXXXXXX' })
    await mill.publish(placed, 11)
    await mill.send(webhooks, 12, { key: 'twelve' })
    await mill.schedule('hourly', { every: '1h', kind: receipt, overlap: 'allow' })
    await mill.schedules.pause('hourly')
    await mill.queues.pause('default')
    await mill.queues.resume('default')
    expect((await mill.jobs.retry(dead)).applied).toBe(1)
    expect((await mill.jobs.cancel(dead)).applied).toBe(1)
    await mill.withLock('report', { ttl: '30s' }, () => Promise.resolve())
    await other.query(`select millrace.enqueue('receipt')`)
    const ended = await mill.jobs.wait(order, dead)
    expect(ended.state).toBe('cancelled')
  },
)

test.runIf(canFill)(
  "an application's transaction that enqueues, publishes and sends commits while the notification queue is full",
  async () => {
    await fill()
    await other.query('begin')
    const tx = mill.in(other)
    const { id } = await tx.enqueue(order, 1)
    await tx.publish(placed, 2)
    await tx.send(webhooks, 3, { key: 'three' })
    await other.query('commit')
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending' })
  },
)

test.runIf(canFill)(
  'without hints a worker in another process finds jobs within seconds, and warns with the remedy',
  async () => {
    const warnings: string[] = []
    await using t = await manualReplicas({ database: server.url(), schema: 'millrace' })
    const elsewhere = await t.join({ url: server.url(), logger: warningsInto(warnings) })
    const ran: number[] = []
    const worker = elsewhere.worker().handle(order, async (number, run) => {
      await run.enqueue(receipt)
      ran.push(number)
      return number
    })
    await worker.start()
    await t.idle()
    await t.mill.enqueue(order, 100)
    await until(() => ran.includes(100))
    await fill()
    const { id } = await t.mill.enqueue(order, 101)
    await t.pass(4_000, 500)
    await until(() => warnings.length > 0)
    await t.pass(2_000, 500)
    await expect.poll(() => t.mill.jobs.get(id)).toMatchObject({ result: 101 })
    expect(warnings).toEqual([
      expect.stringMatching(/notifications is \d+ % full.*select pg_notification_queue_usage\(\)/),
    ])
  },
)

test.runIf(canFill)(
  'a client that opens while the notification queue fills warns, too',
  async () => {
    await idle.query('begin')
    await idle.query('select 1')
    await other.query('select pg_notification_queue_usage()')
    for (let page = 0; page < 25; page += 1) {
      await other.query("select pg_notify('elsewhere', $1)", ['x'.repeat(7_900)])
    }
    const warnings: string[] = []
    await using late = await open(server.url(), { logger: warningsInto(warnings) })
    await late
      .worker()
      .handle(receipt, () => undefined)
      .start()
    await until(() => warnings.length > 0)
    expect(warnings).toEqual([expect.stringMatching(/notifications is \d+ % full/)])
  },
)

test.runIf(canFill)(
  'notify() is rejected before the commit with the remedy, and works once there is room',
  async () => {
    await fill()
    const expectedError = {
      sqlstate: '54000',
      message: expect.stringMatching(/queue .* is full.*end that/),
    }
    await expect(mill.notify('news', 'one')).rejects.toMatchObject(expectedError)
    await other.query('begin')
    await expect(mill.in(other).notify('news', 'two')).rejects.toMatchObject(expectedError)
    await other.query('commit')
    await idle.query('rollback')
    await mill.notify('news', 'three')
  },
)

test.runIf(canFill)(
  'a statement whose commit failed on a full notification queue is sent once more, and its error is retryable',
  async () => {
    await fill()
    await using engine = createNodePostgresEngine({ url: server.url() })
    await using session = await engine.connect({ purpose: 'test', timeoutMs: 10_000 })
    const text = `
    select count(pg_notify('elsewhere', 'x'))::int4 as sent
    from (select nextval('public.tries') as nth offset 0) tries
    where nth < $1::int`
    await session.execute('create sequence public.tries')
    await session.query({ name: 'at_first', text, values: [2] })
    await expect(session.query({ name: 'always', text, values: [9] })).rejects.toMatchObject({
      retryable: true,
      outcomeUnknown: false,
      message: expect.stringContaining('end that transaction'),
    })
  },
)

test.runIf(canFill)(
  'every statement that sends hints first checks whether there is room',
  async () => {
    const hinting = (await allStatements()).filter(
      ({ text }) => text.includes("'{{channel}}'") && text.includes('pg_notify'),
    )
    expect(hinting.length).toBeGreaterThan(20)
    expect(hinting.filter(({ text }) => !text.includes(HINTS_FIT)).map(({ name }) => name)).toEqual(
      [],
    )
  },
)
