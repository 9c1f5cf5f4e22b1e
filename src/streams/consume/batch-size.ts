import type { StoredEvent } from '../inspect/read-statements.ts'

/**
 * Decides how many events to read at once. Normally that is `maxSize`. After large events it is
 * less, so that about 4 MB are read ahead.
 */
export interface BatchSize {
  readonly next: number
  read(events: readonly StoredEvent[]): void
}

const MAX_BATCH_BYTES = 4_000_000
// For the first batch, because the events may be of any size.
const INITIAL_SIZE = 100

export function createBatchSize(maxSize: number): BatchSize {
  let next = Math.min(INITIAL_SIZE, maxSize)
  return {
    get next() {
      return next
    },
    read(events) {
      if (events.length === 0) return
      const bytes = events.reduce((sum, { data }) => sum + data.length, 0)
      const fitting = Math.floor(MAX_BATCH_BYTES / Math.max(1, bytes / events.length))
      next = Math.max(1, Math.min(maxSize, fitting))
    },
  }
}
