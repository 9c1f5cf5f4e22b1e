import { readHistogram } from '../../core/time/duration-buckets.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { percentilesOf } from '../../core/time/percentiles.ts'
import { longRuns, MAX_LONG_RUNS, MAX_TIMES_USUAL, runTimes } from './duration-statements.ts'
import type { LongRunRow, RunTimesRow } from './duration-statements.ts'

/** A run that is far longer than usual for its kind. */
export interface HungRun extends LongRunRow {
  /** Null: too few runs of the kind have completed to know. */
  readonly usualMs: number | null
}

const MIN_RUN_MS = 5 * 60_000
const MAX_RUN_WITHOUT_HISTORY_MS = 6 * 3_600_000
// It includes the last runs of a weekly job.
const HISTORY_MS = 22 * 86_400_000
const MIN_COMPLETED_RUNS = 3

export interface RunFacts {
  /** The oldest first. */
  readonly hungRuns: readonly HungRun[]
  /** Whether all long runs were read. */
  readonly hasAllRuns: boolean
  /** The usual time of a run. Read only for kinds that have long runs, or hold slots in which no run ends. */
  readonly usualRunMs: ReadonlyMap<string, number>
}

export async function readRunFacts(
  runner: Runner,
  now: number,
  stalledKinds: readonly string[],
): Promise<RunFacts> {
  const runs = await runner.run(longRuns, { before: instantText(now - MIN_RUN_MS) })
  const kinds = [...new Set([...runs.map(({ kind }) => kind), ...stalledKinds])]
  if (kinds.length === 0) return { hungRuns: [], hasAllRuns: true, usualRunMs: new Map() }
  const times = await runner.run(runTimes, {
    kinds: JSON.stringify(kinds),
    since: instantText(now - HISTORY_MS),
    min_runs: MIN_COMPLETED_RUNS,
  })
  const usualRunMs = new Map(times.map((row) => [row.kind, usualMsOf(row)]))
  const hungRuns = runs
    .map((run) => ({ ...run, usualMs: usualRunMs.get(run.kind) ?? null }))
    .filter(({ started_at: startedAt, has_progress: hasProgress, usualMs }) =>
      usualMs === null
        ? !hasProgress && now - startedAt > MAX_RUN_WITHOUT_HISTORY_MS
        : now - startedAt > MAX_TIMES_USUAL * usualMs,
    )
  return { hungRuns, hasAllRuns: runs.length < MAX_LONG_RUNS, usualRunMs }
}

// A mean hides a few long runs among short ones, and a histogram has an upper bound.
function usualMsOf(row: RunTimesRow): number {
  const percentiles = percentilesOf(readHistogram(row.run_times, row.fine_run_times))
  return Math.max(row.mean_ms, percentiles?.p99 ?? 0)
}
