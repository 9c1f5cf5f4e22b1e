import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob, migrations, open, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { serverAccount } from '../support/postgres-binaries.ts'
import { startServer } from '../support/postgres-server.ts'
import type { TestServer } from '../support/postgres-server.ts'
import { until } from '../support/until.ts'
import { SETTINGS, startCluster } from './cluster.ts'
import type { CitusServer, Cluster } from './cluster.ts'
import { connectTo, distributedNamespace, holderOf, inDoubt } from './distributed.ts'
import { citusInstallation } from './installation.ts'
import { eventually } from './two-phase-shop.ts'

const ship = defineJob('ship', { input: typed<number>(), lease: '5s' })
const LAYOUTS = ['ordinary', 'distributed'] as const
const POINTS = ['first', 'second', 'in_doubt']
// The command runs in the data directory.
const ARCHIVE = { archive_mode: 'on', archive_command: 'mkdir -p ../wal && cp %p ../wal/%f' }

type Layout = (typeof LAYOUTS)[number]

const sorted = (ids: readonly number[]): number[] => ids.toSorted((a, b) => a - b)

async function backUp(server: CitusServer): Promise<void> {
  const program = join(citusInstallation(), 'bin', 'pg_basebackup')
  const flags = ['--pgdata=backup', '--checkpoint=fast', '--wal-method=none', '--no-sync']
  await promisify(execFile)(program, [`--dbname=${server.url()}`, ...flags], {
    ...serverAccount(),
    cwd: server.directory,
  })
  writeFileSync(join(server.directory, 'backup', 'recovery.signal'), '')
}

async function archiveAndStop(server: CitusServer): Promise<void> {
  const [row] = await server.sql('select pg_walfile_name(pg_switch_wal() - 1) as name')
  await until(() => existsSync(join(server.directory, 'wal', String(row?.['name']))))
  await server.stop()
}

/** The copy takes the port of the stopped server, because `pg_dist_node` names that. */
function restore({ directory, port }: CitusServer, point: string): Promise<TestServer> {
  return startServer({
    native: citusInstallation(),
    data: join(directory, 'backup'),
    port,
    settings: {
      ...SETTINGS,
      restore_command: `cp ${directory}/wal/%f %p`,
      recovery_target_name: point,
      recovery_target_action: 'promote',
      // Without it, the server accepts connections before it has reached the point.
      hot_standby: 'off',
    },
  })
}

async function startWorker({ coordinator }: Cluster, schema: Layout): Promise<Mill> {
  const mill = await open(coordinator.url(), { schema, logger: false })
  await mill
    .worker({ concurrency: 4 })
    .handle(ship, (id, run) =>
      run.transaction(async (tx) => {
        // The ledger's row is usually on another node than its order.
        await tx.query('insert into ledger values ($1, $2)', [-id, schema])
      }),
    )
    .start()
  return mill
}

async function readState({ coordinator }: Cluster, layout: Layout) {
  const ids = async (query: string): Promise<number[]> =>
    sorted((await coordinator.sql(query, [layout])).map(({ id }) => Number(id)))
  await using mill = await open(coordinator.url(), { schema: layout, logger: false })
  const jobs = []
  for await (const job of mill.jobs.list({ kind: ship })) jobs.push(job)
  return {
    orders: await ids('select id from orders where layout = $1'),
    ledger: await ids('select -id as id from ledger where layout = $1'),
    jobs: sorted(jobs.map(({ input }) => input)),
    completed: sorted(jobs.filter(({ state }) => state === 'completed').map(({ input }) => input)),
  }
}

/** Creates the points while orders and their jobs commit. Returns the orders that were confirmed before each. */
async function createPoints(cluster: Cluster): Promise<Map<string, number[]>> {
  const { coordinator, nodes } = cluster
  await using ordinary = await startWorker(cluster, 'ordinary')
  await using distributed = await startWorker(cluster, 'distributed')
  const holder = await holderOf(cluster, 'distributed')
  const confirmed: number[] = []
  const confirmedBefore = new Map<string, number[]>()
  let [lastId, isOver] = [0, false]

  async function write(origin: CitusServer, mill: Mill, layout: Layout): Promise<void> {
    await using tx = await connectTo(origin.url())
    while (!isOver) {
      const id = (lastId += 1)
      await tx.query('begin')
      await tx.query('insert into orders values ($1, $2)', [id, layout])
      await mill.in(tx).enqueue(ship, id)
      await tx.query('commit')
      confirmed.push(id)
    }
  }
  async function createPoint(name: string): Promise<void> {
    confirmedBefore.set(name, [...confirmed])
    await coordinator.sql('select citus_create_restore_point($1)', [name])
  }
  async function moreOrders(): Promise<void> {
    const count = confirmed.length + 60
    await Promise.race([writers, until(() => confirmed.length >= count)])
  }

  // Citus 13 blocks only the coordinator's commits while it creates a point.
  const isCitus13 = await coordinator.sql(`select where citus_version() like 'Citus 13.%'`)
  const otherNode = nodes.find((node) => node !== holder) ?? holder
  const writers = Promise.all([
    write(coordinator, ordinary, 'ordinary'),
    write(coordinator, ordinary, 'ordinary'),
    write(coordinator, distributed, 'distributed'),
    write(isCitus13.length > 0 ? coordinator : otherNode, distributed, 'distributed'),
  ])
  try {
    for (const name of ['first', 'second']) {
      await moreOrders()
      await createPoint(name)
    }
    await moreOrders()
  } finally {
    isOver = true
    await writers
  }

  // At the last point, a confirmed commit is still prepared on the holder, with orders of both layouts.
  const prepared = await inDoubt(cluster, { victim: holder }, async (tx) => {
    const ids = Array.from({ length: 24 }, () => (lastId += 1))
    for (const id of ids) {
      const [mill, layout] = id % 2 ? [ordinary, 'ordinary'] : [distributed, 'distributed']
      await tx.query('insert into orders values ($1, $2)', [id, layout])
      await mill.in(tx).enqueue(ship, id)
    }
    return ids
  })
  confirmed.push(...prepared)
  await createPoint('in_doubt')
  await coordinator.recover()
  return confirmedBefore
}

test('after a restore to a restore point, orders, jobs and ledger match, and the restored jobs run once', async () => {
  const cluster = await startCluster({ settings: ARCHIVE })
  onTestFinished(() => cluster.close())
  const { coordinator } = cluster
  const servers = [coordinator, ...cluster.nodes]
  for (const table of ['orders', 'ledger'])
    await coordinator.sql(
      `create table ${table} (id int, layout text); select create_distributed_table('${table}', 'id')`,
    )
  await using tables = migrations(coordinator.url(), { schema: 'ordinary' })
  await tables.up()
  await distributedNamespace(cluster, 'distributed')
  await Promise.all(servers.map(backUp))
  const confirmedBefore = await createPoints(cluster)
  await Promise.all(servers.map(archiveAndStop))

  let previousCount = 0
  for (const point of POINTS) {
    const copies = await Promise.all(servers.map((server) => restore(server, point)))
    const closeCopies = () => Promise.all(copies.map((copy) => copy.close()))
    onTestFinished(async () => void (await closeCopies()))
    let recovered = 0
    for (const server of servers) recovered += await server.recover()
    expect(recovered).toBeGreaterThanOrEqual(point === 'in_doubt' ? 1 : 0)

    const restored: number[] = []
    for (const layout of LAYOUTS) {
      const { orders, jobs, ledger, completed } = await readState(cluster, layout)
      expect({ point, layout, jobs, ledger }).toEqual({
        point,
        layout,
        jobs: orders,
        ledger: completed,
      })
      restored.push(...orders)

      await using _ = await startWorker(cluster, layout)
      await eventually(async () =>
        expect(await readState(cluster, layout)).toEqual({
          orders,
          jobs: orders,
          ledger: orders,
          completed: orders,
        }),
      )
    }
    expect(restored).toEqual(expect.arrayContaining(confirmedBefore.get(point) ?? []))
    expect(restored.length).toBeGreaterThan(previousCount)
    previousCount = restored.length
    await closeCopies()
  }
})
