import { DatabaseError } from '../../errors.ts'

/**
 * Runs `work` for all items. If it fails because of one of them, such as a string that cannot be
 * stored, the batch is halved until that item is alone. `onRejected` is called with that item; the
 * others succeed.
 */
export async function bisectBatch<Item>(
  items: readonly Item[],
  work: (items: readonly Item[]) => Promise<void>,
  onRejected: (item: Item, error: unknown) => void,
): Promise<void> {
  try {
    await work(items)
  } catch (error) {
    const [item] = items
    if (!isCausedByOneRow(error) || item === undefined) throw error
    if (items.length === 1) {
      onRejected(item, error)
      return
    }
    const half = items.length >> 1
    await bisectBatch(items.slice(0, half), work, onRejected)
    await bisectBatch(items.slice(half), work, onRejected)
  }
}

// Classes of errors that a single row can cause: data exceptions, integrity violations, exceeded
// limits, errors raised by triggers, and internal errors. Poolers without a free connection also
// use the last class, but such errors are marked as retryable and have nothing to do with a row.
const ROW_ERROR_CLASSES = new Set(['22', '23', '54', 'P0', 'XX'])

/** True if a single row may be the cause, so that the others would succeed without it. */
export function isCausedByOneRow(error: unknown): boolean {
  return (
    error instanceof DatabaseError &&
    error.sqlstate !== null &&
    !error.unsent &&
    !error.retryable &&
    ROW_ERROR_CLASSES.has(error.sqlstate.slice(0, 2))
  )
}
