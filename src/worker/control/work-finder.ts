import { describeQueue } from '../../core/stored-queue.ts'
import type { JobSources } from '../job-sources.ts'
import type { Maintenance } from '../maintenance/maintenance.ts'
import type { WorkerSetup } from '../options.ts'
import type { WorkerContext } from '../worker-context.ts'
import { findDueJobs } from './due-jobs.ts'
import type { Finding } from './until-idle.ts'

export interface WorkFinderOptions {
  readonly setup: WorkerSetup
  readonly context: WorkerContext
  readonly sources: Pick<JobSources, 'markDue'>
  readonly maintenance: Pick<Maintenance, 'fireRemaining'>
  /** The parts that make jobs due, in an order in which none leaves work for an earlier one. */
  readonly parts: readonly { sweep(): Promise<void> }[]
}

// The worker waits this long for the next token of a rate. So it keeps to a rate of one job a second or more.
const MAX_RATE_WAIT_MS = 1_000

/** Returns the `findWork` of an `IdleCheck`. From now on only schedules that are due already are fired. */
export function createWorkFinder(options: WorkFinderOptions): () => Promise<Finding> {
  const { setup, context, sources } = options
  const { clock } = context.executor
  const fireRemaining = options.maintenance.fireRemaining()
  // At once, because a worker with a backlog may be stopped before it is ever quiet. Each check repeats it, and reports errors.
  const firstFire = fireRemaining().catch(() => undefined)

  return async () => {
    const startedAt = clock.elapsed()
    await firstFire
    const schedule = await fireRemaining()
    for (const part of options.parts) await part.sweep()
    // The clock of a test stands still, so no token would come.
    const maxWaitMs = clock.elapsed() === startedAt ? 0 : MAX_RATE_WAIT_MS
    const jobs = setup.isPaused ? [] : await findDueJobs(setup, context, maxWaitMs)
    for (const job of jobs) if (job.waitMs === 0) sources.markDue(job.queue, job.dueAt)
    const [job] = jobs.toSorted((a, b) => a.waitMs - b.waitMs)
    if (job?.waitMs === 0) return { type: 'due', what: `a job of ${describeQueue(job.queue)}` }
    if (job !== undefined) return { type: 'rate', waitMs: job.waitMs }
    if (schedule === undefined) return { type: 'none' }
    return { type: 'due', what: `schedule ${JSON.stringify(schedule)}` }
  }
}
