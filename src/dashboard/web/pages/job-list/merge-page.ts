import type { JobRowResponse } from '../../../api-types/jobs.ts'

export interface Merged {
  /** The rows that are shown, in the same order, with updated data. */
  readonly items: readonly JobRowResponse[]
  /** The number of new jobs that a refresh would add. */
  readonly newer: number
  /** Rows that a refresh would remove. */
  readonly gone: ReadonlySet<string>
}

/** Updates rows without moving them. `fresh` is the current content of the page. */
export function mergePage(
  shown: readonly JobRowResponse[],
  fresh: readonly JobRowResponse[],
): Merged {
  const known = new Set(shown.map(({ id }) => id))
  const found = new Map(fresh.map((job) => [job.id, job]))
  // New jobs may have pushed rows after the last common one out of the response, so their state is unknown.
  const lastShown = shown.findLastIndex(({ id }) => found.has(id))
  const lastFresh = fresh.findLastIndex(({ id }) => known.has(id))
  const isAllNew = lastFresh === -1
  return {
    items: shown.map((job) => found.get(job.id) ?? job),
    newer: fresh.filter(({ id }, at) => !known.has(id) && (isAllNew || at < lastFresh)).length,
    gone: new Set(shown.flatMap(({ id }, at) => (at < lastShown && !found.has(id) ? [id] : []))),
  }
}
