// Orders per second while a node commits slowly: node bench/citus-orders.ts
import { setTimeout as pause } from 'node:timers/promises'
import { Pool } from 'pg'
import type { PoolClient } from 'pg'
import { percentile } from '../src/core/numbers.ts'
import { defineJob, migrations, open } from '../src/index.ts'
import { startCluster } from '../test/citus/cluster.ts'
import { relayNode } from '../test/citus/node-relay.ts'

const CONNECTIONS = 16
const COMMIT_DELAYS_MS = [2, 200]
const ROUNDS = 3
const WARM_UP_MS = 1_000
const WINDOW_MS = 2_000

type Work = (tx: PoolClient) => Promise<unknown>

const ship = defineJob('ship')
const cluster = await startCluster()
const { coordinator, nodes } = cluster
const pool = new Pool({ connectionString: coordinator.url(), max: CONNECTIONS })
// The cluster stops while connections are still closing.
pool.on('error', () => undefined)

/** Also writes on the coordinator, so that an order without a job commits in two phases too. */
async function order(work: Work): Promise<void> {
  const tx = await pool.connect()
  try {
    await tx.query('begin')
    await tx.query('insert into orders values (1); delete from audit where id = 0')
    await work(tx)
    await tx.query('commit')
  } finally {
    tx.release()
  }
}

async function ordersPerSecond(work: Work): Promise<number> {
  let orders = 0
  let isOver = false
  const loops = Array.from({ length: CONNECTIONS }, async () => {
    for (; !isOver; orders += 1) await order(work)
  })
  await pause(WARM_UP_MS)
  const [before, startedAt] = [orders, performance.now()]
  await pause(WINDOW_MS)
  const rate = (1_000 * (orders - before)) / (performance.now() - startedAt)
  isOver = true
  await Promise.all(loops)
  return rate
}

async function compare(work: Work): Promise<string> {
  const withJob: number[] = []
  const without: number[] = []
  for (let round = 0; round < ROUNDS; round += 1) {
    without.push(await ordersPerSecond(() => Promise.resolve()))
    withJob.push(await ordersPerSecond(work))
  }
  return `${percentile(withJob, 0.5).toFixed(0)} with a job, ${percentile(without, 0.5).toFixed(0)} without`
}

try {
  await pool.query(`create table orders (id int); select create_distributed_table('orders', 'id')`)
  await pool.query(`create table audit (id int); select citus_add_local_table_to_metadata('audit')`)
  const [placement] = await coordinator.sql(`select nodeport from pg_dist_shard_placement
    where shardid = get_shard_id_for_distribution_column('orders', 1)`)
  const node = nodes.find(({ port }) => port === placement?.['nodeport']) ?? nodes[0]
  await using relay = await relayNode(cluster, node)
  for (const schema of ['ordinary', 'distributed']) {
    await using tables = migrations(coordinator.url(), { schema })
    await tables.up({ distribute: schema === 'distributed' })
    await using workers = await open(coordinator.url(), { schema, logger: false })
    await using mill = await open(coordinator.url(), { schema, logger: false })
    await workers
      .worker({ concurrency: 20 })
      .handle(ship, () => undefined)
      .start()
    for (const delayMs of COMMIT_DELAYS_MS) {
      relay.delayCommits(delayMs)
      const rates = await compare((tx) => mill.in(tx).enqueue(ship))
      process.stdout.write(`${schema}, ${delayMs} ms: ${rates}\n`)
    }
    relay.delayCommits(0)
  }
} finally {
  await pool.end()
  await cluster.close()
}
