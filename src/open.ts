import { connect } from './client.ts'
import type { Mill } from './mill.ts'
import { createEngine } from './database/connect.ts'
import type { Database } from './database/connect.ts'
import { openSettings } from './open-options.ts'
import type { OpenOptions } from './open-options.ts'

/**
 * Opens a client. `open()` starts an embedded PostgreSQL in memory, which ends with the process. For
 * another database pass `{ env: 'DATABASE_URL' }`, a URL, a directory for an embedded database
 * (`'./data'`), or your own pg.Pool, postgres.js `sql` or PGlite. Of a pool only the configuration is
 * used: Millrace opens connections of its own.
 *
 * Throws `NotMigratedError`, with the command to run, if the tables are not at the version that this
 * release needs. Throws `InvalidOptionError` for unknown options and bad values, and `DatabaseError`
 * if the database cannot be reached.
 *
 * @example
 * await using mill = await open({ env: 'DATABASE_URL' })
 */
export async function open(
  ...given: readonly [] | readonly [database: Database, options?: OpenOptions]
): Promise<Mill> {
  const [database, options = {}] = given
  const isOurs = given.length === 0 || typeof database === 'string' || isVariable(database)
  // Checks the options before opening anything. Only the engine knows whether the database is
  // embedded, so the settings are resolved afterwards.
  openSettings(options, false)
  const engine = await (given.length === 0 ? createEngine() : createEngine(given[0]))
  return connect(engine, openSettings(options, isOurs && engine.driver === 'pglite'))
}

function isVariable(database: unknown): boolean {
  return typeof database === 'object' && database !== null && 'env' in database
}
