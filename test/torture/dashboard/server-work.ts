import type { Client } from 'pg'

/** What the server did for one role: statements, and the time to plan and execute them. */
export interface ServerWork {
  readonly calls: number
  readonly ms: number
}

/** Reads `pg_stat_statements`. The role is that of a client, so that nothing else counts. */
export async function workFor(sql: Client, role: string): Promise<ServerWork> {
  const { rows } = await sql.query<ServerWork>(
    `select coalesce(sum(calls), 0)::float8 as calls, coalesce(sum(total_exec_time + total_plan_time), 0)::float8 as ms
     from pg_stat_statements(false)
     where userid = $1::regrole`,
    [role],
  )
  return rows[0] ?? { calls: 0, ms: 0 }
}

export function workSince(before: ServerWork, after: ServerWork): ServerWork {
  return { calls: after.calls - before.calls, ms: after.ms - before.ms }
}

/** Creates a superuser role, and returns a URL that connects as it. */
export async function urlFor(sql: Client, url: string, role: string): Promise<string> {
  await sql.query(`create role ${role} superuser login`)
  const own = new URL(url)
  own.username = role
  return own.href
}

/** What the server has to be started with. */
export const COUNTING_SETTINGS: Readonly<Record<string, string>> = {
  shared_preload_libraries: 'pg_stat_statements',
  'pg_stat_statements.track_planning': 'on',
  'pg_stat_statements.track': 'top',
}
