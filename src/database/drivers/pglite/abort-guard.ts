import { createSharedController } from '../../../core/async/signals.ts'
import { shareWithAllCopies } from '../../../core/copies.ts'
import { clientError } from '../../../errors.ts'
import { callMethod, hasMethod, property } from '../property.ts'
import { describeFileError, nodeFsOf, translateFileErrors } from './file-errors.ts'
import { markStopped } from '../errors/stopped-database.ts'

// PostgreSQL aborts if it cannot write or sync its log. PGlite swallows that exception and calls it again
// forever, which blocks the process. Its memory is inconsistent by then, so it must never run again.

const MAIN_LOOP = '_PostgresMainLoopOnce'
const ENTRY_POINTS = [
  MAIN_LOOP,
  '_PostgresMainLongJmp',
  '_PostgresSendReadyForQueryIfNecessary',
  '_pgl_pq_flush',
  // Takes the checkpoint of `close()`.
  '_pgl_run_atexit_funcs',
]
// With this status PGlite calls `_PostgresMainLongJmp`, whose exception does leave its loop.
const SQL_ERROR_STATUS = 100
const FATAL_STATUS = 1

const signals = shareWithAllCopies('abort-guards', () => new WeakMap<object, AbortSignal>())

/** Makes every query reject once PostgreSQL has aborted. The signal's reason is the error for calls that were not sent. */
export function guardAgainstAbort(database: object): AbortSignal {
  const signal = signals.get(database) ?? installGuard(database)
  signals.set(database, signal)
  return signal
}

function installGuard(database: object): AbortSignal {
  const module = property(database, 'Module')
  const controller = createSharedController()
  let fileError: unknown
  let failure: Error | undefined

  function abort(cause: unknown): Error {
    const message =
      `the embedded database has stopped (${describeFileError(cause)}). ` +
      'Check the disk and its free space, then close the client and open() a new one.'
    stopTimer(database)
    controller.abort(markStopped(clientError(message, { cause })))
    return markStopped(clientError(message, { cause, outcomeUnknown: true, unsent: false }))
  }

  // The caller's instance has started without this.
  translateFileErrors(module)
  // The exception of an abort does not say why.
  intercept(nodeFsOf(module), 'convertNodeCode', (proceed, error) => {
    if (property(error, 'code') !== 'ENOENT') fileError = error
    return proceed()
  })
  for (const name of ENTRY_POINTS) {
    intercept(module, name, (proceed) => {
      if (name === MAIN_LOOP) fileError = undefined
      try {
        if (failure === undefined) return proceed()
      } catch (error) {
        if (!isFatal(error)) throw error
        failure = abort(fileError ?? error)
      }
      if (name !== MAIN_LOOP) throw failure
      throw Object.assign(new Error(failure.message), { status: SQL_ERROR_STATUS })
    })
  }
  return controller.signal
}

/** Stops the timer of PostgreSQL, which would keep the process alive. */
export function stopTimer(database: object): void {
  const module = property(database, 'Module')
  if (hasMethod(module, '_clear_setitimer')) callMethod(module, '_clear_setitimer')
}

function isFatal(error: unknown): boolean {
  return property(error, 'name') === 'RuntimeError' || property(error, 'status') === FATAL_STATUS
}

/** Does nothing if this version of PGlite has no such method. */
function intercept(
  target: unknown,
  name: string,
  handle: (proceed: () => unknown, ...args: unknown[]) => unknown,
): void {
  const original = property(target, name)
  if (typeof original !== 'function') return
  const replacement = (...args: unknown[]) => handle(() => original.apply(target, args), ...args)
  Reflect.set(Object(target), name, replacement)
}
