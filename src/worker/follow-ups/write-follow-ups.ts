import { notice } from '../../core/contracts/telemetry.ts'
import { messageOf } from '../../core/error-message.ts'
import type { Executor, Runner } from '../../database/connections/executor.ts'
import { DatabaseError } from '../../errors.ts'
import { writeSeparately } from '../../jobs/dedup/separate-job.ts'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'

interface FollowUpWrite {
  /** In the transaction that settles the parent. */
  readonly runner: Runner
  readonly parent: string
  readonly executor: Executor
  /** Writes all jobs or none, and leaves the transaction usable. */
  readonly writeJobs: (runner: Runner, jobs: readonly NewJob[]) => Promise<unknown>
}

/**
 * The parent's work is done, so a follow-up that conflicts with an existing job must neither repeat nor fail it. Such a
 * follow-up becomes a separate job. Halving the list finds it in a few statements, and keeps the order of the calls.
 */
export async function writeFollowUps(jobs: readonly NewJob[], write: FollowUpWrite): Promise<void> {
  const { runner, parent, executor, writeJobs } = write
  const [job] = jobs
  if (job === undefined) return
  try {
    await writeJobs(runner, jobs)
  } catch (error) {
    if (error instanceof DatabaseError) throw error
    if (jobs.length > 1) {
      const half = Math.ceil(jobs.length / 2)
      await writeFollowUps(jobs.slice(0, half), write)
      return writeFollowUps(jobs.slice(half), write)
    }
    await writeSeparately({ job, error }, (each) => writeJobs(runner, [each]), executor.clock.now())
    notice({
      origin: executor.origin,
      level: 'error',
      message: 'a follow-up conflicts with an existing job, so it is enqueued as a separate job',
      facts: { job: parent, kind: job.kind, error: messageOf(error) },
    })
  }
}
