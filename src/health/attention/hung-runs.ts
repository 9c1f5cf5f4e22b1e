import type { Clock } from '../../core/time/clock.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { readRates } from '../../jobs/stats/rates.ts'
import { longRuns, MAX_TIMES_USUAL, slowestHours } from './duration-statements.ts'
import type { LongRunRow } from './duration-statements.ts'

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

/** The oldest first. Each statement is sent only if the one before has left a run in doubt. */
export async function readHungRuns(runner: Runner, clock: Clock): Promise<readonly HungRun[]> {
  const now = clock.now()
  const isHung = ({
    started_at: startedAt,
    has_progress: hasProgress,
    usualMs,
  }: HungRun): boolean =>
    usualMs === null
      ? !hasProgress && now - startedAt > MAX_RUN_WITHOUT_HISTORY_MS
      : now - startedAt > MAX_TIMES_USUAL * usualMs

  const runs = await runner.run(longRuns, { before: instantText(now - MIN_RUN_MS) })
  if (runs.length === 0) return []
  const hours = await runner.run(slowestHours, {
    kinds: JSON.stringify([...new Set(runs.map(({ kind }) => kind))]),
    since: instantText(now - HISTORY_MS),
    min_runs: MIN_COMPLETED_RUNS,
  })
  const means = new Map(hours.map(({ kind, mean_ms: mean }) => [kind, mean]))
  const suspects = runs
    .map((run) => ({ ...run, usualMs: means.get(run.kind) ?? null }))
    .filter(isHung)
  if (suspects.every(({ usualMs }) => usualMs === null)) return suspects

  // A mean hides the few long runs of a kind whose other runs are short.
  const rates = await readRates({ last: '7d', every: '1d' }, runner, clock)
  const p99 = new Map<string, number>()
  for (const { kind, runMs } of rates.kinds)
    p99.set(kind, Math.max(p99.get(kind) ?? 0, runMs?.p99 ?? 0))
  return suspects
    .map((run) =>
      run.usualMs === null
        ? run
        : { ...run, usualMs: Math.max(run.usualMs, p99.get(run.kind) ?? 0) },
    )
    .filter(isHung)
}
