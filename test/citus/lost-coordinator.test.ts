// A relay would answer the holder's probes, and only root can drop packets. So these tests read the socket's settings.
import { afterAll, expect, test } from 'vitest'
import { defineJob, defineStream, migrations, open, typed } from '../../src/index.ts'
import type { Transaction } from '../../src/index.ts'
import { startCluster } from './cluster.ts'
import { connectTo, distributedNamespace, holderOf } from './distributed.ts'

const cluster = await startCluster()
afterAll(() => cluster.close())
const url = cluster.coordinator.url()
await distributedNamespace(cluster, 'millrace')

const SETTINGS = `select current_setting('tcp_keepalives_idle')::int as idle, current_setting('tcp_keepalives_interval')::int as interval,
  current_setting('tcp_keepalives_count')::int as count, current_setting('tcp_user_timeout')::int as timeout`
const SHORT = { idle: 5, interval: 2, count: 3, timeout: 10_000 }
const ship = defineJob('ship')

/** Reads them without `call()`, which would set them. */
async function holderSettings(tx: Pick<Transaction, 'query'>): Promise<unknown> {
  const { rows } = await tx.query(
    `select settings_for(id)::text as settings from millrace.anchor where id = 1`,
  )
  return JSON.parse(String(rows[0]?.['settings']))
}

await cluster.coordinator.sql(
  `create function settings_for(id int8) returns json language sql as $$ select to_json(s) from (${SETTINGS}) s $$`,
)

test('the holder probes the coordinator during run.transaction and consume', async () => {
  await using mill = await open(url, { logger: false })
  const sales = defineStream('sales', { data: typed<number>() })
  const seen: unknown[] = []
  await mill.enqueue(ship)
  await mill.publish(sales, 1)

  await mill
    .worker()
    .handle(ship, (_, run) =>
      run.transaction(async (tx) => void seen.push(await holderSettings(tx))),
    )
    .start()
  const stop = new AbortController()
  await mill.consume(sales, { as: 'totals', signal: stop.signal }, async (_, tx) => {
    // Until its first call, a batch has no lock on the holder.
    await tx.enqueue(defineJob('mail'))
    seen.push(await holderSettings(tx))
    stop.abort()
  })

  await expect.poll(() => seen, { timeout: 30_000 }).toEqual([SHORT, SHORT])
})

test('it does so from the first call of an application until its commit', async () => {
  await using mill = await open(url, { logger: false })
  await using tx = await connectTo(url)
  const defaults = await holderSettings(tx)

  await tx.query('begin')
  await tx.query('savepoint attempt')
  await mill.in(tx).enqueue(ship)
  await tx.query('rollback to attempt')
  await mill.in(tx).enqueue(ship)
  expect(await holderSettings(tx)).toEqual(SHORT)
  await tx.query('commit')

  expect(await holderSettings(tx)).toEqual(defaults)
  expect(defaults).not.toEqual(SHORT)
})

test("the application's own connection to the holder keeps its settings", async () => {
  await using tx = await connectTo((await holderOf(cluster, 'millrace')).url())
  const defaults = (await tx.query(SETTINGS)).rows

  await tx.query(`begin; select millrace.add_job('ship')`)

  expect((await tx.query(SETTINGS)).rows).toEqual(defaults)
})

test('migrate up replaces the functions of release 0.6.0', async () => {
  await using tx = await connectTo(url)
  const { rows } = await tx.query(`select pg_get_functiondef('millrace.run'::regproc) as sql`)
  await tx.query(String(rows[0].sql).replace(/perform set_config\('tcp_[^;]+;/, ''))
  await tx.query(`comment on table millrace.anchor is 'Partitions none. Version 1.'`)

  await migrations(url).up()

  await tx.query(`begin; select millrace.add_job('ship')`)
  expect(await holderSettings(tx)).toEqual(SHORT)
})
