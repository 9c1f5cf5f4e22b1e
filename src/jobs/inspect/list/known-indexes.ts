import { GROUP_SEPARATOR } from '../../../core/stored-queue.ts'
import { statesOf } from './filter.ts'
import { LIST_INDEXES } from './index-statements.ts'
import type { IndexesRow, ListIndex } from './index-statements.ts'
import type { JobFilter } from './list-options.ts'

/**
 * Which optional indexes exist. The first statement of a page returns them with its rows, so the client notices a new
 * or dropped index without another round trip.
 */
export interface KnownIndexes {
  update(row: IndexesRow | undefined): void
  has(index: ListIndex): boolean
}

export function createKnownIndexes(): KnownIndexes {
  let valid: readonly string[] = []
  return {
    update(row) {
      valid = row?.indexes?.split(',') ?? valid
    },
    has: (index) => valid.includes(index),
  }
}

// The server reads up to a page for each name.
const MAX_NAMES = 20

/** The indexes that could serve a valid filter. */
export function indexesFor(filter: JobFilter): readonly ListIndex[] {
  if ((filter.id ?? filter.parent ?? filter.schedule ?? filter.dedupKey) !== undefined) return []
  if (statesOf(filter).every((state) => state === 'pending' || state === 'running')) return []
  return LIST_INDEXES.filter((index) => {
    const names = [filter[index] ?? []].flat()
    // The index of queues omits the group.
    const hasGroup = names.some(
      (name) => typeof name === 'string' && name.includes(GROUP_SEPARATOR),
    )
    return names.length > 0 && names.length <= MAX_NAMES && !hasGroup
  })
}
