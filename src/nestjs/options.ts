import { InvalidOptionError } from '../index.ts'
import type { Database, OpenOptions, WorkerOptions } from '../index.ts'

/**
 * Options for `MillraceModule`: those of `open()`, plus `database` and `worker`. The default
 * `logger` is Nest's logger.
 */
export interface MillraceModuleOptions extends OpenOptions {
  /** The first argument of `open()`: `{ env: 'DATABASE_URL' }`, a URL, a pool, or `'memory:'`. */
  database: Database
  /**
   * The options of `mill.worker()`, including `middleware`. With `false`, this process runs no
   * jobs. Default: a worker with default options.
   */
  worker?: WorkerOptions | boolean | undefined
}

/** The injection token of the options, for `overrideProvider` in tests. */
export const MILLRACE_OPTIONS: symbol = Symbol.for('millrace.options')

/** `open()` and `mill.worker()` check the rest. Throws `InvalidOptionError`. */
export function checkModuleOptions(options: MillraceModuleOptions | undefined): void {
  if (options?.database === undefined) {
    throw new InvalidOptionError(
      'database',
      undefined,
      "pass MillraceModule options such as { database: { env: 'DATABASE_URL' } }.",
    )
  }
  const { worker = true } = options
  if (typeof worker !== 'boolean' && (typeof worker !== 'object' || worker === null)) {
    throw new InvalidOptionError(
      'worker',
      worker,
      'expected true, false, or options such as { concurrency: 20 }.',
    )
  }
}
