import { checkInteger } from '../../core/options.ts'
import type { Executor, Runner } from '../../database/connections/executor.ts'
import { withRetries } from '../../database/connections/with-retries.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { DatabaseError } from '../../errors.ts'
import { saveOffset } from './consumer-statements.ts'
import type { ConsumerKey } from './consumer-statements.ts'

/**
 * Saves an offset, if it is greater than the saved one. Returns whether it has moved. Throws
 * `InvalidOptionError`.
 */
export async function saveForward(
  runner: Runner,
  consumerKey: ConsumerKey,
  offset: number,
): Promise<boolean> {
  const [row] = await runner.run(saveOffset, { ...consumerKey, offset })
  const head = row?.head ?? 0
  if (offset <= head) return row?.is_saved === true
  throw offsetBeyondEndError('offset', offset, { stream: consumerKey.stream, head })
}

/**
 * Runs the work on a connection of its own, because it may have to wait for an application's open
 * transaction. `isTransient` says which errors to retry.
 */
export function createSaveRunner(
  { clock, lane }: Pick<Executor, 'clock' | 'lane'>,
  isTransient?: (error: DatabaseError) => boolean,
): <T>(work: (runner: Runner) => Promise<T>) => Promise<T> {
  return (work) => withRetries({ clock, isTransient }, () => work(lane('save offset')))
}

/** Checks an offset that a caller passed. Throws `InvalidOptionError`. */
export function checkOffset(option: string, value: unknown, min: 0 | 1): number {
  const advice = `an offset is an integer from ${min} up`
  return checkInteger(option, value, { min, max: Number.MAX_SAFE_INTEGER, advice })
}

/**
 * The error for an offset after the end of the stream. Most likely it belongs to another stream.
 */
export function offsetBeyondEndError(
  option: string,
  value: number,
  { stream, head }: { readonly stream: string; readonly head: number },
): InvalidOptionError {
  return new InvalidOptionError(
    option,
    value,
    `stream ${JSON.stringify(stream)} ends at ${head}. Is it the offset of another stream?`,
  )
}
