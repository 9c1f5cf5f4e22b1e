import { instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { hungKeyBlockers } from '../../jobs/dedup/rerun-statements.ts'
import type { KeyBlockerRow } from '../../jobs/dedup/rerun-statements.ts'
import { timingOf } from '../../schedules/record.ts'
import { boundaryAfter } from '../../schedules/time/timing.ts'
import { NO_TARGETS } from '../targets.ts'
import type { TargetOf } from '../targets.ts'
import { blockedWork, failingJobs, possibleBlockers } from './stall-statements.ts'
import type { BlockedRow, BlockedSchedule, FailingJobRow } from './stall-statements.ts'

export interface StallFacts {
  readonly failingJobs: readonly FailingJob[]
  /** What waits for those jobs, and for the jobs of queues with a target. The longest wait comes first. */
  readonly blocked: readonly Blocked[]
  /** These need no target. The longest wait comes first. */
  readonly keyBlockers: readonly KeyBlockerRow[]
}

export interface FailingJob extends Omit<FailingJobRow, 'lineage'> {
  readonly lineage: readonly string[]
}

/** For a schedule, `schedule` is its name, and `since` is the first time that it skipped. */
export type Blocked = BlockedRow

export const MIN_FAILING_MS = 3_600_000

// How many waiting jobs are counted in total, and for each blocker.
const MAX_WAITING = 5_000
const MIN_WAITING_EACH = 5
const MAX_WAITING_EACH = 1_000

export async function readStalls(
  runner: Runner,
  now: number,
  targetOf: TargetOf,
): Promise<StallFacts> {
  const rows = await runner.run(failingJobs, { before: instantText(now - MIN_FAILING_MS) })
  const failing = rows.map((row): FailingJob => ({ ...row, lineage: JSON.parse(row.lineage) }))
  const others = targetOf === NO_TARGETS ? [] : await runner.run(possibleBlockers, {})
  const keyBlockers = await runner.run(hungKeyBlockers, {})
  const ids = new Set([
    ...failing.flatMap(({ lineage }) => lineage),
    ...others.filter(({ queue }) => targetOf(queue) !== undefined).map(({ job_id }) => job_id),
  ])
  if (ids.size === 0) return { failingJobs: [], blocked: [], keyBlockers }
  const share = Math.floor(MAX_WAITING / ids.size)
  const blocked = await runner.run(blockedWork, {
    ids: JSON.stringify([...ids]),
    max_waiting: Math.max(MIN_WAITING_EACH, Math.min(MAX_WAITING_EACH, share)),
  })
  return {
    failingJobs: failing,
    keyBlockers,
    blocked: blocked.flatMap(withSkippedTime).toSorted((one, other) => one.since - other.since),
  }
}

function withSkippedTime(row: BlockedRow): readonly Blocked[] {
  if (row.schedule === null) return [row]
  const stored: BlockedSchedule = JSON.parse(row.schedule)
  try {
    const since = boundaryAfter(timingOf(stored), row.since, stored.next_fire_at)
    if (since === null || since >= stored.next_fire_at) return []
    return [{ ...row, since, schedule: stored.schedule }]
  } catch {
    // This process may not know the time zone, which must not hide all other findings.
    return []
  }
}
