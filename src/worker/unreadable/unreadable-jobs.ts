import { NOT_CALLED } from '../../core/contracts/stored-markers.ts'
import { toArrayLiteral } from '../../core/array-literal.ts'
import { createBatcher } from '../../database/connections/batcher.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { afterUnreadable } from '../settle/outcome.ts'
import type { JobRun } from '../settle/outcome.ts'
import { unreadableRuns } from './unreadable-statements.ts'
import type { JobUpdate } from '../settle/settle-statements.ts'
import { forEachKind } from '../warnings.ts'
import type { Warnings } from '../warnings.ts'

/**
 * Jobs that a worker has claimed but cannot read: the schema of its release rejects the input, or
 * throws, or the kind's initial carry cannot be created. The handler was not called, so this is not
 * a failure of the job.
 *
 * During a deploy a worker of the other release can read the job; after a bug in the schema, a
 * corrected one can. So the job goes back to its queue, each time for longer. If no worker could
 * read it for a week, it is dead.
 */
export interface UnreadableJobs {
  /** Decides what becomes of the job. Never rejects. */
  onUnreadable(job: JobRun, kind: string, error: unknown): Promise<JobUpdate>
}

export interface UnreadableJobsOptions {
  readonly lane: Lane
  readonly warn: Warnings
}

// Unreadable jobs come back again and again, so the warning is repeated only after ten minutes.
const WARNING_INTERVAL_MS = 600_000

const NO_RUNS = { consecutive: 0, total: 0 }

export function createUnreadableJobs({ lane, warn }: UnreadableJobsOptions): UnreadableJobs {
  const warnOfKind = forEachKind((kind) =>
    warn(
      `jobs of kind "${kind}" cannot be read by this worker. They wait for up to a week for a worker that can: correct the kind's schema, or finish the deploy`,
      { quietMs: WARNING_INTERVAL_MS },
    ),
  )
  // Thousands may be unreadable at once, so one statement queries all that arrived while the last
  // was running.
  const earlierRuns = createBatcher<string, typeof NO_RUNS>({
    async flush(ids) {
      const rows = await lane.run(unreadableRuns, { ids: toArrayLiteral(ids), note: NOT_CALLED })
      const found = new Map(rows.map((row) => [row.job_id, row]))
      return ids.map((id) => found.get(id) ?? NO_RUNS)
    },
    bytes: (id) => id.length,
  })

  return {
    async onUnreadable(job, kind, error) {
      warnOfKind(kind, error)
      // If the count cannot be read, this counts as the first time. The job only comes back sooner.
      const { consecutive, total } =
        job.run === 1 ? NO_RUNS : await earlierRuns.add(job.id).catch(() => NO_RUNS)
      const update = afterUnreadable(job, error, consecutive)
      return total === job.run - 1 ? { ...update, is_unread: true } : update
    },
  }
}
