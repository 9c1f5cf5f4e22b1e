import type { JobAnswer } from '../../../api-types/jobs.ts'

export interface Merged {
  /** The rows that are shown, in their order, with what is new about them. */
  readonly items: readonly JobAnswer[]
  /** Jobs that the list would show and does not. */
  readonly newer: number
  /** Rows that the list would not show any more. */
  readonly gone: ReadonlySet<string>
}

/** Brings rows up to date without moving them. `fresh` is what the list begins with at present. */
export function mergePage(shown: readonly JobAnswer[], fresh: readonly JobAnswer[]): Merged {
  const known = new Set(shown.map(({ id }) => id))
  const found = new Map(fresh.map((job) => [job.id, job]))
  // Rows behind the last common one may be pushed out of the answer by new jobs: nothing is known of them.
  const lastShown = shown.findLastIndex(({ id }) => found.has(id))
  const lastFresh = fresh.findLastIndex(({ id }) => known.has(id))
  const isAllNew = lastFresh === -1
  return {
    items: shown.map((job) => found.get(job.id) ?? job),
    newer: fresh.filter(({ id }, at) => !known.has(id) && (isAllNew || at < lastFresh)).length,
    gone: new Set(shown.flatMap(({ id }, at) => (at < lastShown && !found.has(id) ? [id] : []))),
  }
}
