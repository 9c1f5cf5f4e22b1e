import type { Enqueued } from './fact.ts'
import { groupBy, indexBy, runKey, runName } from './history.ts'
import type { FactOf, History } from './history.ts'

/**
 * No run starts before it is due: the first by its enqueue, a later one by the record of the
 * previous run. No job is claimed after it has expired. Expiry is checked against the recorded
 * claim time, because a worker may claim a moment ahead, or else against the call of the handler.
 */
export function timeViolations(history: History): readonly string[] {
  const records = indexBy(history.of('recorded'), runKey)
  const enqueues = groupBy(history.of('enqueued'), ({ job }) => job)
  return startsOf(history).flatMap((start) => {
    const enqueued = enqueues.get(start.job) ?? []
    const dueAt =
      start.run === 1
        ? earliest(enqueued)
        : dueAfter(records.get(runKey({ ...start, run: start.run - 1 })), enqueued)
    const expiresAt = latest(enqueued)
    const violations: string[] = []
    if (dueAt !== null && start.at < dueAt - history.skew) {
      violations.push(`${runName(start)} started ${dueAt - start.at} ms before it was due`)
    }
    if (expiresAt !== null && start.claimedAt > expiresAt + history.skew) {
      violations.push(
        `${runName(start)} started ${start.claimedAt - expiresAt} ms after it expired`,
      )
    }
    return violations
  })
}

interface Start {
  readonly job: string
  readonly run: number
  /** The handler was called; where no process logged that, it was claimed. */
  readonly at: number
  readonly claimedAt: number
}

function startsOf(history: History): readonly Start[] {
  const recorded = indexBy(history.of('recorded'), runKey)
  const started = indexBy(history.of('started'), runKey)
  return [...new Set([...recorded.keys(), ...started.keys()])].flatMap((key): readonly Start[] => {
    const began = started.get(key)
    const claimedAt = recorded.get(key)?.startedAt
    const { job, run } = began ?? recorded.get(key) ?? {}
    if (job === undefined || run === undefined) return []
    const at = began?.at ?? claimedAt ?? 0
    return [{ job, run, at, claimedAt: claimedAt ?? at }]
  })
}

/** An enqueue that is merged into the job while it waits for its next run makes it due earlier. */
function dueAfter(
  previous: FactOf<'recorded'> | undefined,
  enqueued: readonly FactOf<'enqueued'>[],
): number | null {
  if (previous === undefined || previous.dueAt === null) return null
  const merged = enqueued.length > 1 ? enqueued.filter(({ at }) => at >= previous.recordedAt) : []
  return Math.min(previous.dueAt, ...merged.map(({ dueAt }) => dueAt))
}

// Enqueues that were merged into one job: it is due at the earlier, and expires at the later instant.
function earliest(enqueued: readonly Enqueued[]): number | null {
  return enqueued.length === 0 ? null : Math.min(...enqueued.map(({ dueAt }) => dueAt))
}

function latest(enqueued: readonly Enqueued[]): number | null {
  const ends = enqueued.map(({ expiresAt }) => expiresAt ?? Number.POSITIVE_INFINITY)
  return ends.length === 0 ? null : Math.max(...ends)
}
