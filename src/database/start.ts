import { createDatabaseClock } from '../core/time/clock.ts'
import type { Clock, DatabaseClock } from '../core/time/clock.ts'
import { notice } from '../core/contracts/telemetry.ts'
import type { Origin } from '../core/contracts/telemetry.ts'
import { NotMigratedError } from '../errors.ts'
import { inspectDatabase } from './verify/check.ts'
import type { Inspection } from './verify/check.ts'
import { requireEnvironment, labelIfMissing } from './environment/environment.ts'
import type { Engine, Queryable, Session } from './database.ts'
import { dateHistory, migrateUp, MIGRATION_SESSION } from './migrate/migrate.ts'
import type { Namespace } from './namespace.ts'
import { installationsHint } from './verify/other-installations.ts'

export interface Timing {
  readonly clock: Clock
  /** The same clock, or null if a test moves it manually. */
  readonly databaseClock: DatabaseClock | null
}

/** If a statement takes longer, the connection counts as dead. */
export const STATEMENT_TIMEOUT_MS = 30_000

/** The clock follows the database's time, unless a test passes a manual clock. */
export function createTiming(manual: Clock | undefined): Timing {
  if (manual !== undefined) return { clock: manual, databaseClock: null }
  const clock = createDatabaseClock()
  return { clock, databaseClock: clock }
}

/**
 * The start check: `open()` rejects a database whose tables are not those that this release needs.
 * With `migrate: 'auto'` it first runs the migrations. They get a session of their own with a long
 * timeout, because building an index, or waiting for another client that migrates, may take long.
 * Returns the layout of a distributed namespace.
 */
export async function startCheck(
  queryable: Queryable,
  engine: Pick<Engine, 'connect' | 'driver' | 'startWithTables'>,
  { namespace, origin, clock, migrate, environment, passed, advice = '' }: StartCheckOptions,
): Promise<Inspection['layout']> {
  const isDefault = namespace.schema === 'millrace' && namespace.prefix === ''
  if (migrate === 'auto' && isDefault && (await engine.startWithTables?.()) === true)
    await withSession(engine, STATEMENT_TIMEOUT_MS, (session) => dateHistory(session, namespace))
  let { problems, warning, layout } = passed ?? (await inspectDatabase(queryable, namespace))
  const hasTables = problems.every(({ code }) => code !== 'missing')
  // This comes before the migrations, which must not change the data of another environment.
  const isLabelled =
    environment !== undefined &&
    hasTables &&
    (await requireEnvironment(queryable, namespace, environment))
  if (problems.length > 0 && migrate === 'auto') {
    await withSession(engine, MIGRATION_SESSION.timeoutMs, (session) =>
      migrateUp(session, namespace, {
        isEmbedded: engine.driver === 'pglite',
        connect: () => engine.connect(MIGRATION_SESSION),
        onWait: ({ message, ...facts }) => notice({ origin, level: 'info', message, facts }),
      }),
    )
    ;({ problems, warning, layout } = await inspectDatabase(queryable, namespace))
  }
  if (problems.length > 0) {
    const hint = await installationsHint(queryable, namespace, problems)
    throw new NotMigratedError(namespace.schema, problems, advice + hint)
  }
  if (warning !== undefined) {
    const { what: message, command } = warning
    notice({ origin, level: 'warn', message, facts: { command } })
  }
  if (environment === undefined || isLabelled) return layout
  const now = new Date(clock.now()).toISOString()
  await withSession(engine, STATEMENT_TIMEOUT_MS, (session) =>
    labelIfMissing(session, namespace, { environment, now }),
  )
  return layout
}

export interface StartCheckOptions {
  readonly namespace: Namespace
  readonly origin: Origin
  readonly clock: Clock
  readonly migrate: 'check' | 'auto'
  /** The environment of this client, if `open()` got one. */
  readonly environment?: string | undefined
  /** The result of the quick check, if that found no problem. */
  readonly passed?: Inspection | undefined
  /** Precedes the commands in a `NotMigratedError`. */
  readonly advice?: string
}

async function withSession(
  engine: Pick<Engine, 'connect'>,
  timeoutMs: number,
  work: (session: Session) => Promise<unknown>,
): Promise<void> {
  const session = await engine.connect({ ...MIGRATION_SESSION, timeoutMs })
  try {
    await work(session)
  } finally {
    await session.close()
  }
}
