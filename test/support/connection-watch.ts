import { setTimeout as pause } from 'node:timers/promises'
import { Client } from 'pg'
import { quoted } from '../../src/database/namespace.ts'

/** Counts the connections of each role repeatedly. Each process has a role of its own. */
export interface ConnectionWatch {
  /** The peak number of connections by role, and of all roles together. */
  readonly peaks: ReadonlyMap<string, number>
  readonly totalPeak: number
  end(): Promise<void>
}

const POLL_INTERVAL_MS = 10

/** Creates the roles as superusers. */
export async function watchConnections(
  url: string,
  roles: readonly string[],
): Promise<ConnectionWatch> {
  const sql = new Client({ connectionString: url })
  await sql.connect()
  for (const role of roles) await sql.query(`create role ${quoted(role)} superuser login`)
  const peaks = new Map<string, number>()
  let totalPeak = 0
  let isEnded = false

  async function poll(): Promise<void> {
    const { rows } = await sql.query<{ role: string; connections: number }>(
      `select usename as role, count(*)::int as connections
       from pg_stat_activity
       where usename = any ($1)
       group by usename`,
      [roles],
    )
    for (const { role, connections } of rows) {
      peaks.set(role, Math.max(connections, peaks.get(role) ?? 0))
    }
    const total = rows.reduce((sum, { connections }) => sum + connections, 0)
    totalPeak = Math.max(totalPeak, total)
  }

  async function pollUntilEnded(): Promise<void> {
    while (!isEnded) {
      await poll()
      await pause(POLL_INTERVAL_MS)
    }
    await sql.end()
  }

  const polling = pollUntilEnded()
  return {
    peaks,
    get totalPeak() {
      return totalPeak
    },
    end() {
      isEnded = true
      return polling
    },
  }
}
