import { Client } from 'pg'
import { grantRole } from '../../src/database/migrate/grants.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { sessionOn } from './migrated.ts'
import type { Setup } from './mill.ts'
import { runSql } from './sql.ts'

/** A role that may work with the tables of a setup, over a few connections only. */
export interface SmallRole extends AsyncDisposable {
  readonly url: string
  /** Takes every connection that the role has left. */
  fill(): Promise<void>
  /** Ends the connections of one purpose, and takes them. */
  takeOver(purpose: string): Promise<void>
}

let roleCount = 0

export async function createSmallRole(
  { url, schema }: Pick<Setup, 'url' | 'schema'>,
  connections: number,
): Promise<SmallRole> {
  roleCount += 1
  // Roles belong to the whole server, which test files share.
  const role = `small_${process.pid}_${schema}_${roleCount}`.toLowerCase()
  await runSql(url, `create role ${role} login connection limit ${connections}`)
  await using owner = await sessionOn(url)
  await grantRole(owner, createNamespace(schema), role)
  const own = new URL(url)
  own.username = role
  const others: Client[] = []

  async function isTaken(): Promise<boolean> {
    const client = new Client({ connectionString: own.href })
    client.on('error', () => {})
    try {
      await client.connect()
    } catch {
      return false
    }
    others.push(client)
    return true
  }

  async function fill(): Promise<void> {
    while (await isTaken());
  }

  return {
    url: own.href,
    fill,
    async takeOver(purpose) {
      await runSql(
        url,
        `select pg_terminate_backend(pid, 5000) from pg_stat_activity
         where usename = '${role}' and application_name = 'millrace ${purpose}'`,
      )
      await fill()
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(others.map((each) => each.end()))
      await runSql(url, `drop owned by ${role}; drop role ${role}`)
    },
  }
}
