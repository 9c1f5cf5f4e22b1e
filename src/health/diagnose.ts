import { checkOptions } from '../core/options.ts'
import { machineTime } from '../core/time/clock.ts'
import type { DurationInput } from '../core/time/duration.ts'
import { createEngine, withListenUrl } from '../database/connect.ts'
import type { Database, PgPool, PostgresJs } from '../database/connect.ts'
import { createExecutor } from '../database/connections/executor.ts'
import { createNamespace } from '../database/namespace.ts'
import { createTiming, STATEMENT_TIMEOUT_MS } from '../database/start.ts'
import { LIMITS } from './doctor/check.ts'
import type { Limits } from './doctor/check.ts'
import { runDiagnosis } from './doctor/run-diagnosis.ts'
import type { SharedChecks } from './doctor/run-diagnosis.ts'
import type { Diagnosis } from './finding.ts'
import { readTargets } from './targets.ts'

/** Options for `diagnose()`. */
export interface DiagnoseOptions {
  /** The PostgreSQL schema that contains the tables. Default: `'millrace'`. */
  schema?: string | undefined
  /** The prefix of all table names. Default: none. */
  prefix?: string | undefined
  /** Checks that notifications arrive through this connection. See the option of `open`. */
  listenUrl?: string | { readonly env: string } | PgPool | PostgresJs | undefined
  /** How long a due job may wait before it is reported, per queue name. Default: 5 minutes. */
  targets?: Readonly<Record<string, DurationInput>> | undefined
}

/**
 * Runs the checks of `mill.health.diagnose()` without a client. It therefore also works where
 * `open()` fails: before the tables exist, with missing privileges, and while the server cannot be
 * reached.
 *
 * Throws `InvalidOptionError` or `InvalidNameError`.
 *
 * @example
 * ```ts
 * import { diagnose } from 'millrace'
 *
 * const { findings } = await diagnose({ env: 'DATABASE_URL' })
 * for (const { message, cure } of findings) console.log(message, cure)
 * ```
 */
export function diagnose(database: Database, options: DiagnoseOptions = {}): Promise<Diagnosis> {
  checkOptions('diagnose()', options, ['schema', 'prefix', 'listenUrl', 'targets'])
  return diagnoseWithLimits(database, options, LIMITS)
}

/** The same with custom limits, or for a member of a fleet. */
export async function diagnoseWithLimits(
  database: Database,
  {
    schema,
    prefix,
    listenUrl,
    targets,
    name,
    shared,
  }: DiagnoseOptions & { name?: string; shared?: SharedChecks },
  limits: Limits,
): Promise<Diagnosis> {
  const targetOf = readTargets(targets)
  const namespace = createNamespace(schema, prefix, name)
  const timing = createTiming(undefined)
  try {
    await using engine = withListenUrl(await createEngine(database), listenUrl)
    const executor = createExecutor({
      engine,
      namespace,
      origin: { schema: namespace.schema, prefix: namespace.prefix },
      ...timing,
      timeoutMs: STATEMENT_TIMEOUT_MS,
      prepare: false,
    })
    try {
      return await runDiagnosis(executor, { targetOf, machineNow: machineTime, limits, shared })
    } finally {
      await executor.close()
    }
  } finally {
    timing.databaseClock?.close()
  }
}
