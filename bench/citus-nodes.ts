// Server CPU time per job on 1, 2 and 3 Citus nodes: node bench/citus-nodes.ts
import { setTimeout as pause } from 'node:timers/promises'
import { Client } from 'pg'
import { defineJob, migrations, openFleet } from '../src/index.ts'
import { startCluster } from '../test/citus/cluster.ts'
import { serverCpuMs } from './server-cpu.ts'

const NAMESPACES = 6
const BATCH = Array.from({ length: 100 }, () => undefined)
const ship = defineJob('ship')
// Autovacuum would charge the rows of one measurement to another.
const cluster = await startCluster({ settings: { autovacuum: 'off', shared_buffers: '256MB' } })
const { coordinator, nodes } = cluster
const db = new Client(coordinator.url())
const nodeClients = nodes.map((node) => new Client(node.url()))
const cpuMs = (): readonly number[] =>
  [coordinator, ...nodes].map(({ pid }) => serverCpuMs(pid) ?? 0)
const namesOf = (prefix: string): readonly string[] =>
  Array.from({ length: NAMESPACES }, (_, index) => `${prefix}_${index}`)
let orders = 0

function print(name: string, cells: readonly (string | number)[]): void {
  process.stdout.write(
    `${name.padEnd(56)}${cells.map((cell) => String(cell).padStart(12)).join('')}\n`,
  )
}

async function measure(
  name: string,
  count: number,
  work: (count: number) => Promise<unknown>,
): Promise<void> {
  const before = cpuMs()
  await work(count)
  print(
    name,
    cpuMs().map((ms, index) => Math.round(((ms - (before[index] ?? 0)) * 1_000) / count)),
  )
}

async function order(tx: Client, enqueue?: () => Promise<unknown>): Promise<void> {
  await tx.query('begin')
  await tx.query('insert into orders values ($1)', [(orders += 1)])
  await enqueue?.()
  await tx.query('commit')
}

async function run(title: string, schemas: readonly string[], nodeCount?: number): Promise<void> {
  const members = schemas.map((schema) => [schema, { database: coordinator.url(), schema }])
  await using fleet = await openFleet({ members: Object.fromEntries(members), logger: false })
  const mills = await Promise.all(schemas.map((schema) => fleet.get(schema)))
  let onRun: (() => void) | undefined
  const worker = fleet.worker({ concurrency: 120 }).handle(ship, () => onRun?.())
  const runs = (count: number): Promise<void> =>
    new Promise((resolve) => {
      let left = count
      onRun = () => ((left -= 1) === 0 ? resolve() : undefined)
    })
  const andRun = (enqueue: (jobs: number) => unknown) => async (jobs: number) => {
    await Promise.all([runs(jobs), enqueue(jobs)])
    // For the last settlements.
    await pause(100)
  }
  const batches = andRun((jobs) =>
    Promise.all(
      mills.map(async (mill) => {
        for (let sent = 0; sent < jobs / NAMESPACES; sent += BATCH.length)
          await mill.enqueueMany(ship, BATCH)
      }),
    ),
  )
  async function place(jobs: number, how?: 'on the holder' | 'one at a time'): Promise<void> {
    for (let sent = 0; sent < jobs; sent += NAMESPACES) {
      for (const [index, mill] of mills.entries()) {
        const tx = (how === 'on the holder' && nodeClients[index % (nodeCount ?? 1)]) || db
        const done = how === 'one at a time' ? runs(1) : undefined
        await order(tx, () => mill.in(tx).enqueue(ship))
        await done
      }
    }
  }

  await worker.start()
  // Opens the connections, and fills their caches.
  await batches(12_000)
  await place(60, 'one at a time')
  if (nodeCount) await andRun((jobs) => place(jobs, 'on the holder'))(60)
  await measure(`${title}: idle, per second`, 5, (seconds) => pause(seconds * 1_000))
  await measure(`${title}: order, enqueue and run, one at a time`, 240, (jobs) =>
    place(jobs, 'one at a time'),
  )
  await worker.pause()
  await measure(`${title}: order and enqueue`, 1_200, place)
  await measure(
    `${title}: run that backlog`,
    1_200,
    andRun(() => worker.resume()),
  )
  await measure(`${title}: enqueue in batches, and run`, 60_000, batches)
  if (nodeCount === undefined) return
  await worker.pause()
  await measure(`${title}: order and enqueue on the holder`, 600, (jobs) =>
    place(jobs, 'on the holder'),
  )
  await andRun(() => worker.resume())(600)
}

/** Citus places a new schema on the next node that may have shards. */
async function runOn(nodeCount: number): Promise<void> {
  const schemas = namesOf(`on_${nodeCount}`)
  for (const [index, schema] of schemas.entries()) {
    await db.query(
      `select citus_set_node_property(nodename, nodeport, 'shouldhaveshards', nodeport = $1) from pg_dist_node`,
      [nodes[index % nodeCount]?.port],
    )
    await using tables = migrations(coordinator.url(), { schema })
    await tables.up({ distribute: true })
  }
  await run(`${nodeCount} of 3 nodes`, schemas, nodeCount)
}

try {
  for (const client of [db, ...nodeClients]) await client.connect()
  await db.query(`create table orders (id int); select create_distributed_table('orders', 'id')`)
  print('µs of CPU time per job', ['coordinator', 'node 1', 'node 2', 'node 3'])
  await measure('order without a job', 1_200, async (count) => {
    for (let sent = 0; sent < count; sent += 1) await order(db)
  })
  for (const schema of namesOf('ordinary')) {
    await using tables = migrations(coordinator.url(), { schema })
    await tables.up()
  }
  await run('ordinary tables', namesOf('ordinary'))
  for (const nodeCount of [1, 2, 3]) await runOn(nodeCount)
} finally {
  await Promise.all([db, ...nodeClients].map((client) => client.end()))
  await cluster.close()
}
