/** A cursor is the sort key of an item. In a list of jobs by id, that key is the id. */
export function encodeCursor(key: string): string {
  return Buffer.from(key).toString('base64url')
}

/**
 * An option of `jobs.dead`, with which the dashboard continues from any row in both directions.
 * A registered symbol, because the client may come from another copy of the package.
 */
export const DEAD_PAGING: unique symbol = Symbol.for('millrace.dead.paging')

export interface DeadPaging {
  readonly order: 'newest' | 'oldest' | undefined
  /** Receives the cursor of each listed job. Its `finishedAt` lacks the microseconds of the sort key. */
  readonly cursors: Map<string, string>
}
