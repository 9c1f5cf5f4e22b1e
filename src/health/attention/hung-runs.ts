import { readHistogram } from '../../core/time/duration-buckets.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { percentilesOf } from '../../core/time/percentiles.ts'
import { longRuns, MAX_TIMES_USUAL, runTimes } from './duration-statements.ts'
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

/** The oldest first. */
export async function readHungRuns(runner: Runner, now: number): Promise<readonly HungRun[]> {
  const runs = await runner.run(longRuns, { before: instantText(now - MIN_RUN_MS) })
  if (runs.length === 0) return []
  const times = await runner.run(runTimes, {
    kinds: JSON.stringify([...new Set(runs.map(({ kind }) => kind))]),
    since: instantText(now - HISTORY_MS),
    min_runs: MIN_COMPLETED_RUNS,
  })
  const usual = new Map(times.map((row) => [row.kind, usualMsOf(row)]))
  return runs
    .map((run) => ({ ...run, usualMs: usual.get(run.kind) ?? null }))
    .filter(({ started_at: startedAt, has_progress: hasProgress, usualMs }) =>
      usualMs === null
        ? !hasProgress && now - startedAt > MAX_RUN_WITHOUT_HISTORY_MS
        : now - startedAt > MAX_TIMES_USUAL * usualMs,
    )
}

// A mean hides a few long runs among short ones, and a histogram has an upper bound.
function usualMsOf(row: RunTimesRow): number {
  const percentiles = percentilesOf(readHistogram(row.run_times, row.fine_run_times))
  return Math.max(row.mean_ms, percentiles?.p99 ?? 0)
}
