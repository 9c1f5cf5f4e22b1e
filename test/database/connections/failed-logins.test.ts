// @module-tag slow
import { once } from 'node:events'
import { Pool } from 'pg'
import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { startMillrace } from '../../support/command-line.ts'
import { setup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { rejection } from '../../support/rejection.ts'
import { orders, savedOffset, takeUntil } from '../../support/streams.ts'
import { until } from '../../support/until.ts'

// Other purposes would share any open connection, so for them all logins are rejected.
const UNSHARED = new Set(['millrace transaction', 'millrace listen', 'shop'])

/** Two clients of one schema: `mill` behind a proxy that can reject logins, and `direct`. */
async function rejectingSetup(code = '28000') {
  const direct = await setup()
  let outage = { name: '', left: 0 }
  const proxy = await proxyTo(direct.url, {
    reject(startup) {
      if (outage.left === 0) return undefined
      if (startup.includes(`${outage.name}\0`)) outage.left -= 1
      else if (UNSHARED.has(outage.name)) return undefined
      return rejection('authentication failed', code)
    },
  })
  const behind = await setup({ database: proxy.url, schema: direct.schema })
  return {
    ...behind,
    direct: direct.mill,
    url: proxy.url,
    /** Resets all connections. Resolves when this many logins with this application name were rejected. */
    async reject(name: string, count = 2): Promise<void> {
      outage = { name, left: count }
      proxy.reset()
      await until(() => outage.left === 0)
    },
    async [Symbol.asyncDispose]() {
      await behind.close()
      await proxy.close()
      await direct.close()
    },
  }
}

test.each([
  ['sequence', '28000'],
  ['sequence', '08P01'],
  ['transaction', '28P01'],
])('a consumer continues after logins for "%s" were rejected with %s', async (purpose, code) => {
  await using t = await rejectingSetup(code)
  const seen: number[] = []
  const consuming = t.mill.consume(orders, { as: 'a' }, async (events) => {
    seen.push(...events.map(({ data }) => data.n))
  })
  const untilSaved = (offset: number): Promise<unknown> =>
    Promise.race([consuming, until(async () => (await savedOffset(t.direct, 'a')) === offset)])
  await t.direct.publish(orders, { n: 1 })
  await untilSaved(1)
  await Promise.all([
    t.reject(`millrace ${purpose}`),
    t.direct.publish(orders, { n: 2 }),
    untilSaved(2),
  ])
  expect(seen).toEqual([1, 2])
})

test("a consumer continues after logins of the application's pool were rejected", async () => {
  await using t = await rejectingSetup()
  const pool = new Pool({ connectionString: t.url, application_name: 'shop' })
  pool.on('error', () => undefined)
  const stop = new AbortController()
  await t.direct.publish(orders, { n: 1 })
  const options = { as: 'a', transaction: pool, signal: stop.signal }
  await Promise.all([t.reject('shop'), t.mill.consume(orders, options, async () => stop.abort())])
  await pool.end()
  expect(await savedOffset(t.direct, 'a')).toBe(1)
})

test('a subscription takes its name after rejected logins', async () => {
  await using t = await rejectingSetup()
  await t.direct.publish(orders, { n: 1 })
  const rejected = t.reject('millrace consumers')
  expect(await takeUntil(t.mill.subscribe(orders, { as: 'a' }), 1)).toHaveLength(1)
  await rejected
})

test('the wait for an offset continues after rejected logins', async () => {
  await using t = await rejectingSetup()
  const published = await t.direct.publish(orders, { n: 1 })
  const rejected = t.reject('millrace sequence')
  expect(await t.mill.streams.offset(orders, published)).toBe(1)
  await rejected
})

test('a listener listens again after a rejected login', async () => {
  await using t = await rejectingSetup()
  await using listener = t.mill.listen('news')
  await listener.ready()
  await t.reject('millrace listen', 1)
  expect((await listener[Symbol.asyncIterator]().next()).value).toEqual({ type: 'resync' })
})

test('the wait for a lock continues after a rejected login', async () => {
  await using t = await rejectingSetup()
  const held = await t.direct.lock('report', { ttl: '1h' })
  const waiting = t.mill.lock('report', { ttl: '1h' })
  // After a second try the client certainly has the response to its first.
  const tries = new Set<unknown>()
  await until(async () => {
    const { rows } = await t.sql.query('select seen_at::text from lock_waiters')
    for (const row of rows) tries.add(row.seen_at)
    return tries.size > 1
  })
  const [lock] = await Promise.all([
    waiting,
    t.reject('millrace lock', 1).then(() => held.release()),
  ])
  expect(lock.token).toBeGreaterThan(held.token)
})

test('lock() rejects at once if its first login is rejected', async () => {
  await using t = await rejectingSetup()
  const rejected = t.reject('millrace lock', 1)
  // Lets the client find out that its connections are gone.
  await until(() =>
    expect(t.mill.locks.list())
      .rejects.toThrow('28000')
      .then(() => true),
  )
  await expect(t.mill.lock('report', { ttl: '1h' })).rejects.toMatchObject({ sqlstate: '28000' })
  await rejected
})

test('a lock is renewed and released after rejected logins', async () => {
  await using t = await rejectingSetup()
  const lock = await t.mill.lock('report', { ttl: '1h' })
  expect(await Promise.all([t.reject('millrace renew'), lock.renew()])).toContain(true)
  expect(await Promise.all([t.reject('millrace lock'), lock.release()])).toContain(true)
  expect(await t.direct.locks.list()).toEqual([])
})

test('the wait for a job continues after rejected logins', async () => {
  await using t = await rejectingSetup()
  const { id } = await t.direct.enqueue(defineJob('report'))
  const waiting = t.mill.jobs.wait(id)
  // On the same connection, so the first read of the wait has ended afterwards.
  await t.mill.jobs.get(id)
  const [job] = await Promise.all([
    waiting,
    t.reject('millrace read').then(() => t.direct.jobs.cancel(id)),
  ])
  expect(job.state).toBe('cancelled')
})

test('streams follow continues after a rejected login', async () => {
  await using t = await rejectingSetup()
  await t.direct.streams.offset(orders, await t.direct.publish(orders, { n: 1 }))
  const args = ['streams', 'follow', 'orders', '--after', '0', '--limit', '2']
  const child = startMillrace([...args, '-d', t.url, '-s', t.schema])
  const exited = once(child, 'exit')
  await once(child.stdout, 'data')
  await t.reject('millrace read', 1)
  await t.direct.streams.offset(orders, await t.direct.publish(orders, { n: 2 }))
  expect(await exited).toEqual([0, null])
})
