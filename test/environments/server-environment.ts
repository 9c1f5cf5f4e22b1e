import { Client } from 'pg'
import { open } from 'millrace'
import type { Database, OpenOptions } from 'millrace'
import { quoted } from '../../src/database/namespace.ts'
import { runSql } from '../support/sql.ts'
import type { Queryable, Environment } from './environment.ts'

export interface ServerEnvironmentOptions extends OpenOptions {
  /** What the client is opened on: a pool, a `sql`. Default: `url`. */
  readonly database?: Database
  /** For the application's transactions, through the pooler if there is one. */
  readonly url: string
  /** Connects to the server itself, as a role that may read everything. Default: `url`. */
  readonly direct?: string
  readonly hasNotifications?: boolean
}

/** A namespace on a server. */
export function serverEnvironment(config: ServerEnvironmentOptions): Environment {
  const { database, url, direct = url, hasNotifications = true, ...options } = config
  const { schema = 'millrace', prefix = '' } = options
  return {
    // Some roles have a stricter default level.
    open: () => open(database ?? url, { logger: false, allow: ['isolation-lowered'], ...options }),
    table: (name) => `${quoted(schema)}.${quoted(prefix + name)}`,
    query: (text) => runSql(direct, text),
    hasNotifications,
    transaction: (work) => inTransaction(url, work),
  }
}

async function inTransaction(url: string, work: (tx: Queryable) => Promise<void>): Promise<void> {
  const client = new Client({ connectionString: url })
  client.on('error', () => undefined)
  await client.connect()
  try {
    // The role's statement timeout applies to the application's statements, and a busy machine may need longer.
    await client.query(`begin; set local statement_timeout = '30s'`)
    await work(client)
    await client.query('commit')
  } finally {
    // What was not committed is rolled back with the session.
    await client.end()
  }
}
