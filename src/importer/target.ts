import type { Clock } from '../core/time/clock.ts'
import { createEngine } from '../database/connect.ts'
import type { Database } from '../database/connect.ts'
import { createExecutor } from '../database/connections/executor.ts'
import type { Runner } from '../database/connections/executor.ts'
import { createNamespace } from '../database/namespace.ts'
import { createTiming, startCheck, STATEMENT_TIMEOUT_MS } from '../database/start.ts'
import { InvalidOptionError } from '../errors.ts'
import type { KnownDefaults } from '../jobs/define/queue-defaults.ts'
import type { NewJob } from '../jobs/enqueue/new-job.ts'
import { createEventOutlets } from '../jobs/events/event-outlets.ts'
import { createQueueSettings } from '../queues/queue-settings.ts'
import { createOldTables } from './old-tables.ts'
import type { OldTables } from './old-tables.ts'

/** The database that has Millrace's tables, and the old ones if there are any. */
export interface Target {
  readonly clock: Clock
  readonly isDryRun: boolean
  /** The defaults of queues, as they were at the start. */
  readonly queues: KnownDefaults
  /** Not for use during a transaction: an embedded database has only one connection. */
  readonly runner: Runner
  /** In a dry run the transaction is read only. */
  transaction<T>(work: (transaction: ImportTransaction) => Promise<T>): Promise<T>
  /** Counts committed jobs in the statistics. */
  countCreated(jobs: readonly NewJob[]): void
}

/** One transaction. */
export interface ImportTransaction {
  readonly tables: OldTables
  readonly runner: Runner
}

export interface TargetOptions {
  readonly database: Database
  readonly schema: string | undefined
  readonly prefix: string | undefined
  /** For Redis, the prefix of the keys. */
  readonly fromSchema: string
  readonly isDryRun: boolean
}

/** Connects, checks Millrace's tables as `open` does, and closes everything after the work. */
export async function withTarget<T>(
  { database, schema, prefix, fromSchema, isDryRun }: TargetOptions,
  work: (target: Target) => Promise<T>,
): Promise<T> {
  const namespace = createNamespace(schema, prefix)
  const origin = { schema: namespace.schema, prefix: namespace.prefix }
  await using engine = await createEngine(database)
  const { clock, databaseClock } = createTiming(undefined)
  const shared = { namespace, origin, clock, databaseClock }
  const executor = createExecutor({
    engine,
    ...shared,
    timeoutMs: STATEMENT_TIMEOUT_MS,
    prepare: false,
  })
  const { events } = executor
  const lane = executor.lane('enqueue')
  const outlets = createEventOutlets({ clock, events, lane: () => lane, shareEvents: false })
  try {
    const layout = await startCheck(executor.unprepared, engine, { ...shared, migrate: 'check' })
    if (layout !== undefined) {
      const rule =
        'jobs cannot be imported into a distributed namespace. Import into an ordinary one, and distribute it afterwards.'
      throw new InvalidOptionError('schema', namespace.schema, rule)
    }
    const settings = createQueueSettings({ clock, enqueueLane: () => lane, isAlone: false })
    await settings.ready(lane)
    await using session = await engine.connect({
      purpose: 'import',
      timeoutMs: IMPORT_TIMEOUT_MS,
      prepare: false,
    })
    return await work({
      clock,
      isDryRun,
      runner: lane,
      queues: { defaultsOf: settings.defaultsOf, fresh: () => undefined },
      transaction: (callback) =>
        session.transaction(async (tx) => {
          if (isDryRun) await tx.execute('set transaction read only')
          return callback({
            tables: createOldTables(tx, fromSchema),
            runner: executor.borrow(tx),
          })
        }),
      countCreated(jobs) {
        for (const { id, kind, stamp } of jobs) {
          events.emit('created', { id, kind, queue: stamp.queue, inTransaction: false })
        }
      },
    })
  } finally {
    await outlets.close()
    await executor.close()
    databaseClock?.close()
  }
}

// The list of ids is one statement, which reads the whole old table.
const IMPORT_TIMEOUT_MS = 600_000
