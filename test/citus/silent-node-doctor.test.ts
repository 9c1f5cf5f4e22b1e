// Citus can crash if a statement is cancelled while it connects to a node.
import { afterAll, afterEach, expect, test } from 'vitest'
import { detectCitus } from '../../src/database/citus/detection.ts'
import { diagnose, migrations } from '../../src/index.ts'
import type { Finding } from '../../src/index.ts'
import { executorOn } from '../support/executor.ts'
import { sessionOn } from '../support/migrated.ts'
import { startServer } from '../support/postgres-server.ts'
import { proxyTo } from '../support/proxy.ts'
import { runSql } from '../support/sql.ts'
import { SETTINGS, startCluster } from './cluster.ts'
import { citusInstallation } from './installation.ts'
import { connectTo, distributedNamespace, holderOf } from './distributed.ts'

const cluster = await startCluster()
const { coordinator, nodes } = cluster
const { sql } = coordinator
const url = coordinator.url()
await migrations(url).up()
await distributedNamespace(cluster, 'spread')
await sql(`create table orders (id int); select create_distributed_table('orders', 'id')`)
const holder = await holderOf(cluster, 'spread')
const relays = await Promise.all(nodes.map((node) => proxyTo(node.url())))
for (const [index, { port }] of nodes.entries())
  await sql(
    `select citus_update_node(nodeid, nodename, $2) from pg_dist_node where nodeport = $1`,
    [port, relays[index]?.port],
  )

afterEach(() => {
  for (const relay of relays) relay.thaw()
})
afterAll(async () => {
  await Promise.all(relays.map((relay) => relay.close()))
  await cluster.close()
})

const namesOf = (silent: typeof relays) =>
  new Set(silent.map(({ port }) => `node 127.0.0.1:${port}`))

async function diagnoseWithout(silent: typeof relays, schema: string) {
  // Only the coordinator loses them.
  for (const relay of silent) relay.freeze('citus_')
  const { findings, skipped } = await diagnose(url, { schema })
  const errors = findings.filter(({ code, level }) => code === 'unreachable' && level === 'error')
  return {
    named: new Set(errors.map(({ subject }) => subject)),
    timeouts: skipped.filter((text) => /no response|timeout/.test(text)),
  }
}

test('doctor names all silent nodes, even if they take longer than its usual timeout', async () => {
  expect(await diagnoseWithout(relays, 'millrace')).toEqual({
    named: namesOf(relays),
    timeouts: [],
  })
})

test('doctor names a silent node for a distributed namespace', async () => {
  const silent = relays.filter((_, index) => nodes[index] !== holder).slice(0, 1)

  expect(await diagnoseWithout(silent, 'spread')).toEqual({ named: namesOf(silent), timeouts: [] })
})

test('the barrier gives up on all nodes before its statement times out', async () => {
  await using executor = await executorOn({ url, schema: 'millrace' })
  detectCitus(executor.engine, { loads_citus: true })
  await using tx = await connectTo(url)
  await tx.query('begin; insert into orders select generate_series(1, 50)')
  const { rows } = await tx.query(`select millrace.enqueue('ship', '1') as id`)
  await tx.query('commit')
  await using session = await sessionOn(url)
  // Three nodes would take 500 ms each.
  await session.execute('set statement_timeout = 1490')
  for (const relay of relays) relay.freeze('citus_')

  const pending = await executor.barrier.pending(executor.borrow(session), [rows[0].id])

  expect([...pending]).toEqual([rows[0].id])
})

test('a role that no node accepts is only a warning for ordinary tables', async () => {
  await sql(
    `set citus.enable_ddl_propagation to off; create role monitor login in role pg_read_all_data`,
  )

  const { findings } = await diagnose(url.replace('postgres@', 'monitor@'))

  expect(findings.filter(({ code }) => code === 'unreachable')).toMatchObject(
    nodes.map(() => ({ level: 'warning' })),
  )
})

test('missing TCP settings are a warning, and its fix keeps the other settings', async () => {
  // The command line would override `alter system`.
  const { 'citus.node_conninfo': _conninfo, ...settings } = SETTINGS
  await using server = await startServer({ native: citusInstallation(), settings })
  const run = (text: string) => runSql(server.url(), text)
  await run(`alter system set citus.node_conninfo = 'sslmode=disable'`)
  await server.restart()
  await run('create extension citus')
  await run(`select citus_set_coordinator_host('127.0.0.1', ${server.port})`)
  await run(`select citus_add_inactive_node('127.0.0.1', ${nodes[0].port})`)
  const tcpFindings = async (): Promise<readonly Finding[]> =>
    (await diagnose(server.url())).findings.filter(
      ({ subject }) => subject === 'citus.node_conninfo',
    )

  const found = await tcpFindings()
  expect(found).toMatchObject([{ code: 'waits-too-long', level: 'warning' }])
  for (const statement of found[0]?.cure.split('; ') ?? []) await run(statement)

  await expect.poll(tcpFindings, { timeout: 30_000 }).toEqual([])
  expect(await run('show citus.node_conninfo')).toEqual([
    { 'citus.node_conninfo': expect.stringMatching(/^sslmode=disable tcp_user_timeout/) },
  ])
})
