import type { TestServer } from '../../test/support/postgres-server.ts'
import { runSql } from '../../test/support/sql.ts'
import { serverCpuMs } from '../server-cpu.ts'
import { SYSTEMS } from './contenders.ts'
import type { System } from './contenders.ts'
import { startRedis } from './redis-server.ts'

/** An empty database for one measurement, and what its server has used so far. */
export interface Store {
  readonly url: string
  /** The server's CPU time in milliseconds, and the WAL that it wrote; null if not available. */
  usage(): Promise<StoreUsage>
  /** Rows that are dead and not yet cleaned up, in all tables. */
  deadRows(): Promise<number | null>
  /** Collects statistics, so that a plan does not depend on when autovacuum arrives. */
  analyze(): Promise<void>
  close(): Promise<void>
}

export interface StoreUsage {
  readonly cpuMs: number | null
  readonly walBytes: number | null
}

let databaseCount = 0

export function createStore(system: System, server: TestServer): Promise<Store> {
  return SYSTEMS[system].store === 'redis' ? createRedisStore() : createPostgresStore(server)
}

/** With a `template`, the database starts as a copy of it. */
export async function createPostgresStore(server: TestServer, template?: Store): Promise<Store> {
  databaseCount += 1
  const name = `compare_${databaseCount}`
  const source = template === undefined ? 'template1' : new URL(template.url).pathname.slice(1)
  await runSql(server.url(), `create database ${name} template ${source}`)
  const url = server.url(name)
  // The first change of each page after a checkpoint logs the whole page, so all measurements begin with one.
  await runSql(server.url(), 'checkpoint')
  return {
    url,
    usage: async () => ({ cpuMs: serverCpuMs(server.pid), walBytes: await walBytes(server) }),
    deadRows: () => numberOf(url, DEAD_ROWS),
    analyze: async () => void (await runSql(url, 'analyze')),
    close: async () => {
      await runSql(server.url(), `drop database ${name} with (force)`)
    },
  }
}

export async function createRedisStore(): Promise<Store> {
  const redis = await startRedis()
  return {
    url: redis.url,
    usage: () => Promise.resolve({ cpuMs: serverCpuMs(redis.pid), walBytes: null }),
    deadRows: () => Promise.resolve(null),
    analyze: () => Promise.resolve(),
    close: () => redis.close(),
  }
}

const DEAD_ROWS = 'select coalesce(sum(n_dead_tup), 0)::float8 as value from pg_stat_user_tables'

// Queried in another database, so that the contender's has no trace of the bench.
function walBytes(server: TestServer): Promise<number> {
  return numberOf(server.url(), `select (pg_current_wal_insert_lsn() - '0/0')::float8 as value`)
}

async function numberOf(url: string, text: string): Promise<number> {
  const [row] = await runSql(url, text)
  return Number(row?.['value'])
}
