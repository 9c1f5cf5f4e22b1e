import { connect } from './client.ts'
import { contextOf } from './core/contracts/client-context.ts'
import { createWarn } from './core/warn.ts'
import type { Mill } from './mill.ts'
import { createEngine, withListenUrl } from './database/connect.ts'
import type { Database } from './database/connect.ts'
import { openSettings } from './open-options.ts'
import type { OpenOptions } from './open-options.ts'

/**
 * The same as `{ env }`. The compiler prints this name if client options are in the first argument of `open`.
 * It is no interface, because the declaration of a wrapper of `open` could not name that.
 */
type OptionsAreTheSecondArgument = {
  /** The variable that holds the database. Client options are the second argument of `open`. */
  readonly env: string
}

/**
 * Connects to a database and returns a client. Client options are the second argument:
 * `open({ env: 'DATABASE_URL' }, { schema: 'jobs' })`.
 *
 * Without arguments, it starts an embedded PostgreSQL in memory, whose data is lost when the
 * process exits. For any other database, pass `{ env: 'DATABASE_URL' }`, a URL, a directory for an
 * embedded database (`'./data'`), or your own `pg.Pool`, postgres.js `sql` or PGlite instance.
 * Millrace uses only the configuration of a pool, and opens its own connections.
 *
 * Throws `NotMigratedError`, with the command to run, if the tables are not at the version that
 * this release needs. Throws `InvalidOptionError` for an unknown option or an invalid value, and
 * `DatabaseError` if the database cannot be reached.
 *
 * @example
 * ```ts
 * import { open } from 'millrace'
 *
 * await using mill = await open({ env: 'DATABASE_URL' })
 * await mill.enqueue(welcome, { userId: 'ada' })
 * ```
 */
export async function open(
  ...given:
    | readonly []
    | readonly [database: Database | OptionsAreTheSecondArgument, options?: OpenOptions]
): Promise<Mill> {
  const [database, options = {}] = given
  const isOurs = given.length === 0 || typeof database === 'string' || isVariable(database)
  // Checks the options before opening anything. Only the engine knows whether the database is
  // embedded, so the settings are resolved afterwards.
  openSettings(options, false)
  const engine = await (given.length === 0 ? createEngine() : createEngine(given[0], options))
  const mill = await connect(
    withListenUrl(engine, options.listenUrl),
    openSettings(options, isOurs && engine.driver === 'pglite'),
  )
  if (isVariable(database)) warnOfIgnoredFields(mill, database)
  return mill
}

/** With `open({ env, schema })` the jobs would silently go to the default schema. */
function warnOfIgnoredFields(mill: Mill, database: object): void {
  const fields = Object.keys(database).filter((field) => field !== 'env')
  if (fields.length === 0) return
  const warn = createWarn(contextOf(mill, 'open()'))
  const message = 'open() ignores fields beside env. Pass options as its second argument.'
  warn(message, { code: 'ineffective-option', fields })
}

function isVariable(database: unknown): database is { readonly env: unknown } {
  return typeof database === 'object' && database !== null && 'env' in database
}
