import { clearTimeout, setTimeout } from 'node:timers'
import type { Clock } from '../../core/time/clock.ts'
import type { Warn } from '../../core/warn.ts'
import type { Runner } from './executor.ts'
import { isSmallArray, withSavepoint } from './savepoint.ts'

/**
 * The inputs of `enqueueMany` or `publishMany`. An async iterable may be a cursor of the caller's transaction. Until it
 * is read to its end, the driver then holds back every other statement of that transaction.
 */
export interface BulkSource {
  readonly isSmall: boolean
  /** True for an async iterable, until its reader has reached the end. */
  isOpen: boolean
}

const READ_AHEAD_DELAY_MS = 1_000
const WARN_DELAY_MS = 10_000
const WAIT_WARNING =
  'enqueueMany() or publishMany() has waited ten seconds to write in your transaction. If its source is a cursor or stream of that transaction, they wait for each other forever.'

export function createBulkSource(inputs: unknown): BulkSource {
  return { isSmall: isSmallArray(inputs), isOpen: Symbol.asyncIterator in Object(inputs) }
}

interface SourceRunnerOptions {
  readonly source: BulkSource
  readonly clock: Clock
  readonly warn: Warn
}

/** Sends statements once the runner is ready, and warns if one waits while the source is open. It may only be waiting for a lock. */
export function createSourceRunner(
  getRunner: () => Promise<Runner>,
  { source, clock, warn }: SourceRunnerOptions,
): Runner {
  let runner: Promise<Runner> | undefined
  return {
    async run(statement, params) {
      const cancel = clock.after(WARN_DELAY_MS, () => {
        if (source.isOpen) warn(WAIT_WARNING, { code: 'cursor-blocks-write' })
      })
      try {
        return await (await (runner ??= getRunner())).run(statement, params)
      } finally {
        cancel()
      }
    },
  }
}

/**
 * Writes batches in a savepoint. That comes first, so that its rollback also undoes what the source writes. But a stream
 * that has already started blocks it, so the first batch is read anyway if the savepoint gets no response.
 */
export async function writeInSavepoint<Batch, Result>(
  runner: Runner,
  { batches, source }: { batches: AsyncGenerator<Batch, void>; source: BulkSource | undefined },
  write: (batches: AsyncGenerator<Batch, void>) => Promise<Result>,
): Promise<Result> {
  if (source?.isOpen !== true) return withSavepoint(runner, () => write(batches))
  let first: Promise<IteratorResult<Batch, void>> | undefined
  // On the machine's timers, because the connection is blocked even if a test's clock stands still.
  const timer = setTimeout(() => {
    first = batches.next()
    first.catch(() => undefined)
  }, READ_AHEAD_DELAY_MS)

  async function* all(): AsyncGenerator<Batch, void> {
    try {
      const read = await first
      if (read?.done === false) yield read.value
      yield* batches
    } finally {
      await batches.return()
    }
  }

  try {
    return await withSavepoint(runner, () => {
      clearTimeout(timer)
      return write(all())
    })
  } finally {
    clearTimeout(timer)
    // In case the savepoint failed. Not awaited, because the source may hang.
    batches.return().catch(() => undefined)
  }
}
