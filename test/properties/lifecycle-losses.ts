import { judgeLapse, lossesOf } from '../../src/worker/settle/expired-leases.ts'
import type { Lapse } from '../../src/worker/settle/expired-leases.ts'
import type { LostRow } from '../../src/worker/lease/lease-statements.ts'
import { MAX_FAILURES } from './lifecycle-kinds.ts'
import { isRunning, jobsOf, settle } from './lifecycle-model.ts'
import type { Job, Model, Run, RunningJob } from './lifecycle-model.ts'

/**
 * Recovers leases that expired more than a second ago. The sweeper releases its own leases that it
 * does not run.
 */
export function recover(model: Model, sweeper: string, runs: (run: Run) => boolean): void {
  const lapsed = jobsOf(model)
    .filter(isRunning)
    .filter(({ status }) => status.ends < model.now - 1_000)
  const lapses = judgeLapses(model, lapsed)
  for (const job of lapsed) {
    const { worker } = job.status
    if (worker === sweeper && runs({ id: job.id, run: job.run, worker })) continue
    const how = worker === sweeper ? 'release' : 'lapse'
    settle(model, job, { how, ms: null, carry: null, lapse: lapses.get(job.id) })
  }
}

/** How these expired leases count, by the ids of their jobs: all are judged before any is moved. */
function judgeLapses(model: Model, lapsed: readonly RunningJob[]): ReadonlyMap<string, Lapse> {
  const losses = lossesOf(jobsOf(model).flatMap(rowsOf))
  return new Map(
    lapsed.map((job) => {
      const { worker, ends, began } = job.status
      const row = { job_id: job.id, run: job.run, worker, kind: job.kind, failures: job.failures }
      const times = { started_at: began, lease_ends_at: ends }
      return [
        job.id,
        judgeLapse(
          { ...row, ...times, claim: 1, has_last_attempt: false, options: null },
          MAX_FAILURES,
          losses,
        ),
      ]
    }),
  )
}

function rowsOf(job: Job): readonly LostRow[] {
  const { id: job_id } = job
  const before = job.losses.map(({ worker, at, run }) => {
    return { worker, job_id, is_held: false, at, ...countBefore(job, run) }
  })
  if (!isRunning(job)) return before
  const { worker, ends } = job.status
  const held = { worker, job_id, is_held: true, at: ends - job.leaseMs }
  return [{ ...held, ...countBefore(job, job.run) }, ...before]
}

function countBefore(job: Job, run: number): Pick<LostRow, 'lapses' | 'spared'> {
  const counted = job.losses.filter((each) => each.run < run && each.run > job.forgivenRun)
  return { lapses: counted.length, spared: counted.filter(({ isSpared }) => isSpared).length }
}
