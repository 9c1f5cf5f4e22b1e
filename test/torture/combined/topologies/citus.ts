import { setTimeout as pause } from 'node:timers/promises'
import { startCluster } from '../../../citus/cluster.ts'
import type { CitusServer, Cluster } from '../../../citus/cluster.ts'
import { runSql } from '../../../support/sql.ts'
import { EFFECTS_TABLE } from '../handler.ts'
import { COMMIT_DELAY } from '../receipts.ts'
import { SERVER_SETTINGS } from './topology.ts'
import type { ServerFault, Topology, TopologyOptions } from './topology.ts'

const SETUP = [
  EFFECTS_TABLE,
  // A move without blocked writes needs a key.
  'alter table effects add primary key (job, position)',
  `select create_distributed_table('effects', 'job')`,
  ...COMMIT_DELAY,
  `select citus_set_default_rebalance_strategy('by_shard_count')`,
  // A handler's transaction waits for its event, which needs writes that queue behind a move.
  'create role mover superuser login',
  `alter role mover set lock_timeout = '1s'`,
]

/** A cluster with `effects` on three nodes, and the faults that can hit it. */
export interface FaultyCluster extends Omit<Cluster, keyof AsyncDisposable> {
  crash(node: CitusServer): ServerFault
  /** Repeats a command that moves shards until it gets its locks. Returns the number of attempts. */
  move(sql: string, signal: AbortSignal): Promise<number>
  /** These two empty and fill the third node. */
  readonly drain: ServerFault
  readonly rebalance: ServerFault
}

/** Each wave has a schema on the coordinator. All share `effects`. */
export async function startCitus(options: TopologyOptions): Promise<Topology> {
  const { coordinator, nodes, close, crash, drain, rebalance } = await startFaultyCluster(options)
  return {
    directory: coordinator.directory,
    place: (schema) => Promise.resolve([{ url: coordinator.url(), schema, loses: 'effects' }]),
    // After a drop, Citus locks every local table that it manages, so two drops could deadlock.
    remove: (schema) =>
      coordinator.sql(`select pg_advisory_xact_lock(1); drop schema if exists ${schema} cascade`),
    faults: [crash(nodes[0]), drain, crash(nodes[1]), rebalance, crash(nodes[2])],
    repeats: true,
    [Symbol.asyncDispose]: close,
  }
}

export async function startFaultyCluster({
  outageMs = 3_000,
}: TopologyOptions): Promise<FaultyCluster> {
  const { coordinator, nodes, close } = await startCluster({ settings: SERVER_SETTINGS })
  const setupUrl = `${coordinator.url()}?options=-ccitus.enable_unsafe_triggers=on`
  for (const sql of SETUP) await runSql(setupUrl, sql)
  await coordinator.recoverEvery(5_000)
  const third = nodes[2]

  function crash(node: CitusServer): ServerFault {
    return async (outages, signal) => {
      let recovered = 0
      async function start(): Promise<void> {
        await node.start()
        recovered = (await node.sql('select from pg_prepared_xacts')).length
        // A job that ignored a prepared transaction would now miss its rows.
        await pause(1_000)
        await coordinator.recover()
      }
      await outages.crash({ url: node.url, stop: node.stop, start }, outageMs, signal)
      return `node ${nodes.indexOf(node) + 1} crashed, and ${recovered} prepared transactions were recovered`
    }
  }

  async function countShards(): Promise<number> {
    const text = 'select from pg_dist_shard_placement where nodeport = $1'
    return (await coordinator.sql(text, [third.port])).length
  }

  async function move(sql: string, signal: AbortSignal): Promise<number> {
    const url = Object.assign(new URL(coordinator.url()), { username: 'mover' }).href
    for (let attempts = 1; ; attempts += 1) {
      try {
        await runSql(url, sql)
        return attempts
      } catch (error) {
        if (!/lock timeout|deadlock|could not acquire|orphaned shard/.test(String(error)))
          throw error
        await pause(500, undefined, { signal })
      }
    }
  }

  /** Returns how many shards the third node has gained or lost. */
  async function countMoves(sql: string, signal: AbortSignal): Promise<number> {
    const before = await countShards()
    await move(sql, signal)
    const moved = Math.abs((await countShards()) - before)
    if (moved === 0) throw new Error(`${sql} moved no shard`)
    return moved
  }

  const address = `'127.0.0.1', ${third.port}`
  const drain: ServerFault = async (_, signal) =>
    `a drain moved ${await countMoves(`select citus_drain_node(${address})`, signal)} shards`
  const rebalance: ServerFault = async (_, signal) => {
    await coordinator.sql(`select citus_set_node_property(${address}, 'shouldhaveshards', true)`)
    return `a rebalance moved ${await countMoves('select rebalance_table_shards()', signal)} shards`
  }

  return { coordinator, nodes, close, crash, move, drain, rebalance }
}
