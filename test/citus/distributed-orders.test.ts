import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { defineJob, defineStream, migrations, openFleet, partitions, typed } from 'millrace'
import { Pool } from 'pg'
import type { PoolClient } from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { until } from '../support/until.ts'
import { startCluster } from './cluster.ts'
import type { CitusServer } from './cluster.ts'
import { holderOf } from './distributed.ts'
import { hook, PARTITIONS, review, ship, updates } from './orders-kinds.ts'

const range = (length: number): number[] => Array.from({ length }, (_, index) => index)
const placed = defineStream('placed', { data: typed<number>() })
const later = defineJob('later', { whenCancelled: hook })
const TENANTS = range(25)
const SCHEMAS = range(PARTITIONS).map((index) => `millrace_${index}`)
/** Each tenant has one writer, so its orders commit in the order of their ids. */
const WRITERS = 5

async function startWorker(url: string): Promise<ChildProcess> {
  const child = fork('test/citus/orders-worker.ts', [url], { execArgv: [] })
  onTestFinished(() => void child.kill('SIGKILL'))
  expect((await Promise.race([once(child, 'message'), once(child, 'exit')]))[0]).toBe('ready')
  return child
}

async function inTransaction<T>(
  pool: Pool,
  work: (tx: PoolClient) => Promise<T>,
  end = 'commit',
): Promise<T> {
  const tx = await pool.connect()
  try {
    await tx.query('begin')
    const result = await work(tx)
    await tx.query(end)
    tx.release()
    return result
  } catch (error) {
    tx.release(true)
    throw error
  }
}

test(
  '1 000 orders ship once through a killed worker, two crashes, a new node and a drain',
  { timeout: 900_000 },
  async () => {
    const cluster = await startCluster()
    onTestFinished(() => cluster.close())
    const { coordinator, nodes } = cluster
    const { sql } = coordinator
    const onNode = (name: string, { port }: CitusServer) =>
      sql(`select ${name}('127.0.0.1', $1)`, [port])
    const holders = () => Promise.all(SCHEMAS.map((schema) => holderOf(cluster, schema)))
    await onNode('citus_remove_node', nodes[2])
    await sql(`create table orders (tenant int, id int, shipped int default 0, primary key (tenant, id));
    create table deliveries (position serial, tenant int, id int);
    select create_distributed_table('orders', 'tenant', shard_count => 3), citus_set_default_rebalance_strategy('by_shard_count')`)
    for (const schema of SCHEMAS) {
      await using tables = migrations(coordinator.url(), { schema })
      await tables.up({ distribute: true, partitions: PARTITIONS })
    }
    await coordinator.recoverEvery(1_000)
    const members = partitions(coordinator.url(), PARTITIONS)
    await using fleet = await openFleet({ members, connections: 12, logger: false })
    const pool = new Pool({ connectionString: coordinator.url() })
      .on('error', () => undefined)
      .on('connect', (client) => client.on('error', () => undefined))
    const worker = await startWorker(coordinator.url())

    // State that must survive every move.
    const waiting = []
    for (const tenant of TENANTS) {
      const mill = await fleet.for(String(tenant))
      const jobs = await inTransaction(pool, async (tx) => ({
        workflow: await mill.in(tx).enqueue(review, tenant),
        delayed: await mill.in(tx).enqueue(later, undefined, { delay: '30d' }),
      }))
      waiting.push({ tenant, mill, ...jobs })
    }

    let [done, allowed, delayMs, mayFail, isOver] = [0, 0, 0, false, false]
    onTestFinished(() => void (isOver = true))
    const errors: string[] = []
    /** Idempotent, because a crash can hide the result of the commit. Every fifth round is rolled back. */
    async function place(id: number): Promise<void> {
      const tenant = id % TENANTS.length
      const mill = await fleet.for(String(tenant))
      await inTransaction(
        pool,
        async (tx) => {
          const { rowCount } = await tx.query(
            'insert into orders values ($1, $2) on conflict do nothing',
            [tenant, id],
          )
          if (rowCount === 0) return
          await mill.in(tx).enqueue(ship, { tenant, id })
          await mill.in(tx).send(updates, { tenant, id })
          await mill.in(tx).publish(placed, id)
        },
        Math.floor(id / TENANTS.length) % 5 === 0 ? 'rollback' : 'commit',
      )
    }
    const writers = range(WRITERS).map(async (first) => {
      for (let id = first; id < 1_250 && !isOver;) {
        try {
          await place(id)
          id += WRITERS
          done += 1
          // Leaves orders for the following faults.
          await pause(done < allowed ? delayMs : 5_000)
        } catch (error) {
          if (!mayFail) errors.push(String(error))
          await pause(200)
        }
      }
    })
    async function awaitOrders(): Promise<void> {
      const goal = done + 50
      ;[allowed, delayMs] = [done + 200, 0]
      await until(() => done >= goal, { ms: 120_000 })
    }
    async function crash(server: CitusServer): Promise<void> {
      await awaitOrders()
      mayFail = true
      await server.restart('immediate')
      await awaitOrders()
      // Citus would lose the application's prepared rows in a move.
      await coordinator.recover()
      mayFail = false
      delayMs = 500
    }

    await awaitOrders()
    worker.kill('SIGKILL')
    await startWorker(coordinator.url())
    await crash(nodes[0])
    await onNode('citus_add_node', nodes[2])
    await sql('select rebalance_table_shards()')
    expect(new Set(await holders()).size).toBe(3)
    await crash(coordinator)
    await onNode('citus_drain_node', nodes[1])
    await onNode('citus_remove_node', nodes[1])
    await nodes[1].stop()
    expect(done).toBeLessThan(1_250)
    ;[allowed, delayMs] = [Infinity, 0]
    await Promise.all(writers)
    expect(errors).toEqual([])

    for (const { tenant, mill, workflow, delayed } of waiting) {
      await inTransaction(pool, async (tx) => {
        expect(await mill.in(tx).enqueue(review, tenant)).toMatchObject({ id: workflow.id })
        expect(await mill.in(tx).signal(review, workflow.id, 'approved', true)).toMatchObject({
          applied: 1,
        })
      })
      await mill.jobs.cancel(delayed.id)
    }
    await pool.end()
    const jobs = SCHEMAS.map((schema) => `select kind, state from ${schema}.all_jobs`).join(
      ' union all ',
    )
    await vi.waitFor(
      async () => {
        const rows = await sql(
          `select concat_ws(' ', kind, state, count(*)) as line from (${jobs}) j group by kind, state order by 1`,
        )
        expect(rows.map(({ line }) => line)).toEqual([
          'child completed 25',
          'hook completed 25',
          'later cancelled 25',
          'review completed 25',
          'ship completed 1000',
          'updates completed 1000',
        ])
      },
      { timeout: 240_000, interval: 1_000 },
    )
    expect(await sql('select shipped, count(*)::int from orders group by 1')).toEqual([
      { shipped: 1, count: 1_000 },
    ])
    for (const { tenant, mill, workflow } of waiting) {
      const idsOf = async (table: string, order: string) =>
        (await sql(`select id from ${table} where tenant = $1 order by ${order}`, [tenant])).map(
          ({ id }) => id,
        )
      const [orders, deliveries] = [
        await idsOf('orders', 'id'),
        await idsOf('deliveries', 'position'),
      ]
      const events = (await mill.streams.read(placed, { limit: 1_000 })).map(({ data }) => data)
      // A message may be repeated, but only before the next one.
      expect(deliveries.filter((id, index) => id !== deliveries[index - 1])).toEqual(orders)
      expect(events.filter((id) => id % TENANTS.length === tenant)).toEqual(orders)
      expect(await mill.jobs.get(review, workflow.id)).toMatchObject({ result: tenant })
    }
  },
)
