import { checkAllow } from './core/mistakes.ts'
import type { MistakeCode } from './core/mistakes.ts'
import type { Documents } from './core/json-text.ts'
import { checkName } from './core/names.ts'
import type { Tracing } from './core/contracts/tracing.ts'
import { checkBoolean, checkInteger, checkOptions, coerceBoolean } from './core/options.ts'
import { DEFAULT_MAX_PAYLOAD } from './core/payload-limits.ts'
import type { PgPool, PostgresJs } from './database/connect.ts'
import { MIN_CONNECTIONS } from './database/connections/connection-budget.ts'
import { InvalidOptionError } from './errors.ts'
import { stderrLogger } from './telemetry/logger.ts'
import type { Logger } from './telemetry/logger.ts'

/** Options for `open`. */
export interface OpenOptions {
  /** The PostgreSQL schema that contains the tables. Default: `'millrace'`. */
  schema?: string | undefined
  /** The prefix of all table names. Default: none. */
  prefix?: string | undefined
  /**
   * What to do if the tables are not at the version that this release needs: `'check'` throws
   * `NotMigratedError`, and `'auto'` migrates them. Default: `'check'`, or `'auto'` for an embedded
   * database.
   */
  migrate?: 'check' | 'auto' | undefined
  /**
   * How much `open` checks. `'version'` checks the migration history, the sequences and the
   * environment. `'full'` also finds missing privileges, and tables, indexes and functions that
   * were changed manually. `'version'` saves server CPU where processes start often, as in
   * serverless functions. Has no effect on an embedded database. Default: `'full'`.
   */
  startCheck?: 'full' | 'version' | undefined
  /**
   * The environment of this client, such as `'production'` or `'staging'`. The first client that
   * sets it labels the data. Clients with a different environment are then rejected with
   * `WrongEnvironmentError`, so that staging does not run the jobs in a copy of production.
   * Default: no label and no check.
   */
  environment?: string | undefined
  /**
   * How workers learn of new jobs. `'listen'` uses `LISTEN` and `NOTIFY`. With `'poll'`, this
   * client neither listens nor announces the jobs that it enqueues, so workers that listen find them
   * up to 30 seconds late. Its maintenance still notifies. A pooler does not require `'poll'`.
   * Default: `'listen'`.
   */
  wake?: 'listen' | 'poll' | undefined
  /**
   * A direct connection to the same database, for a client behind a pooler in transaction mode: a
   * URL, `{ env: 'DIRECT_URL' }`, a `pg.Pool` or a postgres.js `sql`. The client opens one connection
   * there, and uses it only for `LISTEN`. If that fails, workers warn and poll. Has no effect on an
   * embedded database. Default: the first argument of `open`.
   */
  listenUrl?: string | { readonly env: string } | PgPool | PostgresJs | undefined
  /**
   * Whether concurrent transactions notify workers after their commit, instead of in it. PostgreSQL
   * serializes commits that notify. `'auto'` defers while this client's calls in transactions are
   * frequent. `true` always does, also for other processes and for SQL functions: set it on your
   * workers. With `false`, this client's transactions never defer. On Citus, transactions always
   * defer while a worker or consumer runs. Default: `'auto'`.
   */
  deferNotify?: boolean | 'auto' | undefined
  /**
   * The maximum number of connections for this client and all its workers: at least 4.
   * `run.transaction` and consumers use up to `connections - 3` concurrently, and further calls
   * wait. Has no effect on an embedded database. Default: no limit, and idle connections are
   * closed.
   */
  connections?: number | undefined
  /**
   * Whether to send job events to other processes, which read them with `mill.jobs.events()`. Every
   * listening process then receives about one extra notification per 40 events. Default: `false`.
   */
  events?: boolean | undefined
  /**
   * Whether an embedded directory syncs each commit to the disk. `false` is faster, but a power
   * failure can then destroy the whole directory, so use it only for throwaway data. Has no effect
   * on a server, in memory, or on your own PGlite. Default: `true`.
   */
  durable?: boolean | undefined
  /** The maximum size of a payload, in bytes of JSON. Default: 262 144 (256 kB). */
  maxPayload?: number | undefined
  /**
   * Whether Millrace uses prepared statements on its own connections. If a pooler does not support
   * them, the client stops using them after the first failure; `false` avoids that failure.
   * Default: `true`.
   */
  prepare?: boolean | undefined
  /**
   * How `jobs.get`, `list`, `journal`, `wait` and `streams.read` return stored JSON. `'values'`
   * returns parsed values. `'text'` returns a `JsonText` with the exact characters, for tools that
   * display or copy it. Handlers, subscribers and merge functions always receive parsed values.
   * Default: `'values'`.
   */
  documents?: 'values' | 'text' | undefined
  /**
   * Receives log messages for operators. `false` disables logging. Default: warnings and errors are
   * written to standard error.
   */
  logger?: Logger | false | undefined
  /** The codes of warnings that are not logged for this client and its workers, because the code is intended. Default: none. */
  allow?: readonly MistakeCode[] | undefined
  /**
   * Creates spans for enqueues and runs. Pass `tracing()` from `millrace/otel`. Default: no
   * tracing.
   *
   * @example
   * ```ts
   * import { open } from 'millrace'
   * import { tracing } from 'millrace/otel'
   *
   * const mill = await open({ env: 'DATABASE_URL' }, { tracing: tracing() })
   * ```
   */
  tracing?: Tracing | undefined
}

/** The checked options, with the defaults filled in. */
export interface OpenSettings {
  /** Sets `run.member` for a test client, which belongs to no fleet. */
  readonly testMember?: string | undefined
  readonly schema: string | undefined
  readonly prefix: string | undefined
  readonly migrate: 'check' | 'auto'
  readonly startCheck: 'full' | 'version'
  readonly environment: string | undefined
  readonly wake: 'listen' | 'poll'
  /** Undefined with `wake: 'poll'`. */
  readonly deferNotify: boolean | 'auto' | undefined
  readonly connections: number | undefined
  readonly shareEvents: boolean
  readonly maxPayload: number
  readonly prepare: boolean
  readonly documents: Documents
  readonly logger: Logger | false
  readonly allow: readonly MistakeCode[]
  readonly tracing: Tracing | undefined
  /** Only `millrace/testing` sets it: an earlier client has checked the same tables. */
  readonly isChecked?: boolean
}

// PostgreSQL's own limit for `max_connections`.
const MAX_CONNECTIONS = 262_143

export const OPEN_OPTIONS: readonly (keyof OpenOptions)[] = [
  'schema',
  'prefix',
  'migrate',
  'startCheck',
  'environment',
  'wake',
  'listenUrl',
  'deferNotify',
  'connections',
  'events',
  'durable',
  'maxPayload',
  'prepare',
  'documents',
  'logger',
  'tracing',
  'allow',
]

export function openSettings(options: OpenOptions, isEmbedded: boolean): OpenSettings {
  checkOptions('open()', options, OPEN_OPTIONS)
  checkBoolean('durable', options.durable, 'expected true or false.')
  return {
    schema: options.schema,
    prefix: options.prefix,
    migrate: oneOf('migrate', options.migrate ?? (isEmbedded ? 'auto' : 'check'), [
      'check',
      'auto',
    ]),
    startCheck: oneOf('startCheck', options.startCheck ?? 'full', ['full', 'version']),
    environment: environmentName(options.environment),
    wake: wakeFrom(options),
    deferNotify: deferNotifyFrom(options),
    connections: connectionLimit(options.connections),
    shareEvents: shareEvents(options),
    maxPayload: payloadLimit(options.maxPayload ?? DEFAULT_MAX_PAYLOAD),
    prepare: coerceBoolean(options.prepare ?? true),
    documents: oneOf('documents', options.documents ?? 'values', ['values', 'text']),
    logger: loggerFrom(options.logger ?? stderrLogger),
    allow: checkAllow(options.allow),
    tracing: tracingFrom(options.tracing),
  }
}

/** Checks the name of an environment, if there is one. Throws `InvalidNameError`. */
export function environmentName(name: string | undefined): string | undefined {
  return name === undefined ? undefined : checkName('environment', name)
}

function wakeFrom({ wake, listenUrl }: OpenOptions): OpenSettings['wake'] {
  if (wake !== 'poll' || listenUrl === undefined)
    return oneOf('wake', wake ?? 'listen', ['listen', 'poll'])
  throw new InvalidOptionError(
    'wake',
    wake,
    'it turns off the notifications that listenUrl is for. Remove one of the two options.',
  )
}

function shareEvents({ events = false, wake }: OpenOptions): boolean {
  checkBoolean('events', events, 'expected true or false.')
  if (events && wake === 'poll') {
    throw new InvalidOptionError(
      'events',
      events,
      "events are sent as notifications, which wake: 'poll' turns off. Remove one of the two options.",
    )
  }
  return events
}

function deferNotifyFrom({ deferNotify = 'auto', wake }: OpenOptions): OpenSettings['deferNotify'] {
  if (deferNotify !== 'auto')
    checkBoolean('deferNotify', deferNotify, "expected true, false or 'auto'.")
  if (wake !== 'poll') return deferNotify
  if (deferNotify !== true) return undefined
  throw new InvalidOptionError(
    'deferNotify',
    deferNotify,
    "it sends notifications, which wake: 'poll' turns off. Remove one of the two options.",
  )
}

// Checked now, so that an invalid logger is reported before the first message is logged.
function loggerFrom(logger: Logger | false): Logger | false {
  if (logger === false || LEVELS.every((level) => typeof logger[level] === 'function'))
    return logger
  throw new InvalidOptionError(
    'logger',
    logger,
    `expected an object with the methods ${LEVELS.join(', ')}, or false.`,
  )
}

function tracingFrom(tracing: Tracing | undefined): Tracing | undefined {
  if (tracing === undefined || typeof tracing?.connect === 'function') return tracing
  throw new InvalidOptionError(
    'tracing',
    tracing,
    "pass the result of tracing() from 'millrace/otel', or leave it out.",
  )
}

const LEVELS: readonly (keyof Logger)[] = ['error', 'warn', 'info', 'debug']

function oneOf<T extends string>(option: string, value: T, known: readonly T[]): T {
  if (known.includes(value)) return value
  throw new InvalidOptionError(option, value, `expected one of ${known.join(', ')}.`)
}

function connectionLimit(value: number | undefined): number | undefined {
  if (
    value === undefined ||
    (Number.isSafeInteger(value) && value >= MIN_CONNECTIONS && value <= MAX_CONNECTIONS)
  )
    return value
  throw new InvalidOptionError(
    'connections',
    value,
    `expected an integer from ${MIN_CONNECTIONS} to ${MAX_CONNECTIONS}: one connection each listens, renews leases, runs other statements and holds a transaction.`,
  )
}

function payloadLimit(value: number): number {
  const advice = 'expected an integer number of bytes, at least 1.'
  return checkInteger('maxPayload', value, { min: 1, advice })
}
