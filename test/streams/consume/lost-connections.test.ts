import { Pool } from 'pg'
import { expect, test } from 'vitest'
import { defineStream, typed } from '../../../src/index.ts'
import { loadCode } from '../../docs/crashes/load.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { orders } from '../../support/streams.ts'
import { until } from '../../support/until.ts'
import { createPool } from './pool.ts'

test("the guide's loop applies a batch once, although its library loses the connection", async () => {
  await using t = await setup()
  await t.sql.query(`
    create table documents (id int, status text, updates int);
    insert into documents values (1, 'new', 0);
    create sequence attempts;
    create function interrupt() returns trigger language plpgsql as $$
    begin
      if nextval('attempts') = 1 then perform pg_terminate_backend(pg_backend_pid()), pg_sleep(5); end if;
      new.updates = old.updates + 1;
      return new;
    end $$;
    create trigger interrupt before update on documents for each row execute function interrupt()`)
  const data = { n: 1, order: 1, status: 'paid' }
  await t.mill.publish(orders, data)
  const pool = new Pool({ connectionString: t.url, options: `-c search_path=${t.schema}` })
  pool.on('error', () => {})
  const stop = new AbortController()
  const errors: unknown[] = []
  const loop = loadCode(['docs/guide/streams-and-projections.md', 'update documents'], {
    mill: t.mill,
    orders,
    pool,
    signal: stop.signal,
    console: { error: (error: unknown) => errors.push(error) },
    setTimeout: async () => {},
  }).execute()
  const documents = async () => (await t.sql.query('select status, updates from documents')).rows
  await until(async () => (await documents())[0].status === 'paid')
  stop.abort()
  await loop
  await pool.end()
  expect(await documents()).toEqual([{ status: 'paid', updates: 1 }])
  expect(errors).not.toEqual([])
})

test("the guide's loop ends when the client closes", async () => {
  await using t = await setup()
  const loop = loadCode(['docs/guide/streams-and-projections.md', 'update documents'], {
    mill: t.mill,
    orders,
    pool: await createPool(),
    signal: new AbortController().signal,
    console: { error: expect.unreachable },
  }).execute()
  await t.mill.close()
  await expect(loop).resolves.toBeUndefined()
})

test('during an outage, a consumer warns every ten seconds', async () => {
  await using t = await manualSetup()
  using logged = notices(t.schema)
  await t.mill.publish(orders, { n: 1 })
  await t.mill.streams.read(orders)
  const refused = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' })
  const pool = await createPool()
  let attempts = 0
  pool.connect = () => {
    attempts += 1
    return Promise.reject(refused)
  }
  const stop = new AbortController()
  const options = { as: 'a', lease: '1h', transaction: pool, signal: stop.signal } as const
  const consuming = t.mill.consume(orders, options, async () => {})
  const start = t.clock.now()
  await until(() => {
    t.clock.advance(100)
    return logged.facts.some((facts) => 'leftOut' in facts)
  })
  expect(logged.messages.length).toBeLessThan(attempts)
  expect(logged.messages.length).toBeLessThanOrEqual((t.clock.now() - start) / 10_000 + 1)
  stop.abort()
  await consuming
})

test("one stream's outage warning does not hide another's", async () => {
  await using t = await manualSetup()
  using logged = notices(t.schema)
  const pool = await createPool()
  pool.connect = () => Promise.reject(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }))
  const stop = new AbortController()
  const options = { as: 'a', transaction: pool, signal: stop.signal }
  const consumers = []
  for (const stream of [orders, defineStream('refunds', { data: typed<{ n: number }>() })]) {
    await t.mill.publish(stream, { n: 1 })
    await t.mill.streams.read(stream)
    consumers.push(t.mill.consume(stream, options, async () => {}))
    await until(() => logged.facts.some((facts) => facts['stream'] === stream.name))
  }
  expect(logged.facts).toMatchObject([{ stream: 'orders' }, { stream: 'refunds' }])
  stop.abort()
  await Promise.all(consumers)
})
