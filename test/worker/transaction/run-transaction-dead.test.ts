// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, defineStream, typed } from '../../../src/index.ts'
import { effects } from '../../support/effects.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  NEVER_MS,
  setup,
} from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import type { Proxy } from '../../support/proxy.ts'
import { until } from '../../support/until.ts'

// Packets vanish on one connection without an error; the other connections work.

const LEASE_MS = 1_500
const shortLease = defineJob('dear', {
  input: typed<string>(),
  lease: LEASE_MS,
  retry: { failures: 3, backoff: { type: 'fixed', base: '10ms' } },
})

/** What is sent meanwhile never arrives; returns the statement that is in flight. */
async function sendOnDeadConnection<T>(
  proxy: Proxy,
  send: () => Promise<T>,
): Promise<Promise<T>[]> {
  proxy.freeze('millrace transaction')
  const sent = send()
  sent.catch(() => undefined)
  await until(() => proxy.deadConnections > 0, { every: 1 })
  proxy.thaw()
  return [sent]
}

test('a run whose transaction is on a dead connection does not keep its job', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup({ database: proxy.url })
  const { mill, sql, schema } = bench
  const done = await effects(bench)
  const worker = mill.worker().handle(shortLease, (_input, run) =>
    run.transaction(async (tx) => {
      const write = (): Promise<unknown> => tx.query(done.insert, [run.id, run.number])
      if (run.number > 1) await write()
      else await Promise.all(await sendOnDeadConnection(proxy, write))
    }),
  )
  const { id } = await mill.enqueue(shortLease, 'x')
  await worker.start()
  await until(async () => (await mill.jobs.get(id))?.state === 'completed')
  expect(await done.runs()).toEqual([2])
  await worker.stop()
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
})

test('a transaction that never began because of a dead connection begins on a new one', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup({ database: proxy.url })
  const { mill } = bench
  const done = await effects(bench)
  let isFirst = true
  const worker = mill.worker({ concurrency: 1 }).handle(shortLease, async (name, run) => {
    const work = (): Promise<void> =>
      run.transaction(async (tx) => {
        await tx.query(done.insert, [run.id, run.number])
      })
    if (name === 'warm' || !isFirst) return work()
    isFirst = false
    await Promise.all(await sendOnDeadConnection(proxy, work))
  })
  await worker.start()
  const warm = await mill.enqueue(shortLease, 'warm')
  await mill.jobs.wait(warm.id)
  const { id } = await mill.enqueue(shortLease, 'x')
  await until(async () => (await mill.jobs.get(id))?.state === 'completed')
  expect(await done.runs()).toEqual([1, 1])
  await worker.stop()
})

test('a transaction whose connection died after its commit counts as committed', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup({ database: proxy.url })
  const { mill, sql } = bench
  const done = await effects(bench)
  // The commit takes so long that its response can be held back.
  await sql.query(`
    create function linger() returns trigger language plpgsql as $$ begin perform pg_sleep(1); return null; end $$;
    create constraint trigger linger after insert on effects
    deferrable initially deferred for each row execute function linger()`)
  let hasReturned = false
  const worker = mill.worker().handle(shortLease, async (_input, run) => {
    await run.transaction(async (tx) => {
      await tx.query(done.insert, [run.id, run.number])
    })
    hasReturned = true
  })
  const { id } = await mill.enqueue(shortLease, 'x')
  await worker.start()
  await until(async () => (await sql.query(COMMITTING)).rows.length > 0, { every: 1 })
  proxy.freeze('millrace transaction')
  await until(() => hasReturned)
  proxy.thaw()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 })
  expect(await done.runs()).toEqual([1])
  await worker.stop()
})

const COMMITTING = `
  select from pg_stat_activity
  where datname = current_database() and application_name = 'millrace transaction' and query = 'commit' and state = 'active'`

test('a worker stops although a transaction is on a dead connection', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup({ database: proxy.url, timeoutMs: NEVER_MS })
  const { mill } = bench
  const longLease = defineJob('patient', { input: typed<string>(), lease: '10m' })
  let isDead = false
  const worker = mill.worker().handle(longLease, (_input, run) =>
    run.transaction(async (tx) => {
      const sent = await sendOnDeadConnection(proxy, () => tx.query('select 1'))
      isDead = true
      await Promise.all(sent)
    }),
  )
  await mill.enqueue(longLease, 'x')
  await worker.start()
  await until(() => isDead)
  await worker.stop({ grace: 0 })
  await expect(mill.close()).resolves.toBeUndefined()
})

test('a consumer with a batch on a dead connection continues', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup({ database: proxy.url })
  const { mill } = bench
  const orders = defineStream('orders', { data: typed<number>() })
  const done = await effects(bench)
  const over = new AbortController()
  let tries = 0
  await mill.publish(orders, 1)
  const options = { as: 'totals', lease: LEASE_MS, signal: over.signal }
  const consuming = mill.consume(orders, options, async (events, tx) => {
    tries += 1
    const [first] = events
    const write = (): Promise<unknown> => tx.query(done.insert, ['event', first?.offset])
    if (tries > 1) await write()
    else await Promise.all(await sendOnDeadConnection(proxy, write))
  })
  await until(async () => (await done.runs()).length > 0)
  over.abort()
  await consuming
  expect(await done.runs()).toEqual([1])
  expect(tries).toBe(2)
})

test.each(['P0001', '22012'])(
  'an error %s in a deferred trigger is an ordinary failure',
  async (code) => {
    // Only the client's own connections send the commit together with the completion.
    await using bench = await setup({ database: await databaseOfFile() })
    const { mill, sql } = bench
    const done = await effects(bench)
    await sql.query(`
    create function refuse() returns trigger language plpgsql as $$
      begin raise exception 'not yet' using errcode = '${code}'; end $$;
    create constraint trigger refuse after insert on effects
    deferrable initially deferred for each row when (new.run = 1) execute function refuse()`)
    const worker = mill.worker().handle(shortLease, async (_input, run) => {
      run.note('booked')
      await run.transaction((tx) =>
        tx.query(done.insert, [run.id, run.number]).then(() => undefined),
      )
    })
    const { id } = await mill.enqueue(shortLease, 'x')
    await worker.start()
    expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed', run: 2 })
    const { rows } = await sql.query(`select outcome, error ->> 'message' as message from journal`)
    expect(rows).toEqual([{ outcome: 'retried', message: expect.stringContaining(code) }])
  },
)
