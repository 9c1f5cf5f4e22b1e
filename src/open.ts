import { connect } from './client.ts'
import { contextOf } from './core/contracts/client-context.ts'
import { notice } from './core/contracts/telemetry.ts'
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
  const mill = await connect(engine, openSettings(options, isOurs && engine.driver === 'pglite'))
  if (isVariable(database)) warnOfIgnoredFields(mill, database)
  return mill
}

/** With `open({ env, schema })` the jobs would silently go to the default schema. */
function warnOfIgnoredFields(mill: Mill, database: object): void {
  const fields = Object.keys(database).filter((field) => field !== 'env')
  if (fields.length === 0) return
  const { origin } = contextOf(mill, 'open()')
  const message = 'open() ignores fields beside env. Pass options as its second argument.'
  notice({ origin, level: 'warn', message, facts: { fields } })
}

function isVariable(database: unknown): database is { readonly env: unknown } {
  return typeof database === 'object' && database !== null && 'env' in database
}
