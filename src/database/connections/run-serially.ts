import { AsyncLocalStorage } from 'node:async_hooks'
import { shareWithAllCopies } from '../../core/copies.ts'
import { createMutex } from '../drivers/mutex.ts'
import type { RunExclusive } from '../drivers/mutex.ts'

/**
 * Runs calls inside the same transaction of the caller one after another. Each call sets a
 * savepoint. If calls ran at the same time, undoing one could also undo a job that another call has
 * already reported as enqueued. Calls made from within a call, such as inputs that enqueue jobs
 * themselves, belong to it and do not wait for its end. Other calls are passed through `pin` at once.
 */
export function runSerially<T>(
  transaction: object,
  work: () => Promise<T>,
  pin?: () => typeof work | undefined,
): Promise<T> {
  if (current.getStore() === transaction) return work()
  let runExclusive = known.get(transaction)
  if (runExclusive === undefined) known.set(transaction, (runExclusive = createMutex()))
  const pinned = pin?.() ?? work
  return runExclusive(() => current.run(transaction, pinned))
}

// Two copies of this package may write in the same transaction.
const { known, current } = shareWithAllCopies('turns-inside', () => ({
  known: new WeakMap<object, RunExclusive>(),
  current: new AsyncLocalStorage<object>(),
}))
