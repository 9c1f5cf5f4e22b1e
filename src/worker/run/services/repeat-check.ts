import { notice } from '../../../core/contracts/telemetry.ts'
import { withRetries } from '../../../database/connections/with-retries.ts'
import type { RetryOptions } from '../../../database/connections/with-retries.ts'
import { renewExpiredLease } from '../../lease/lease-statements.ts'
import type { WorkerEnv } from '../../part.ts'
import type { RunServices } from '../handler/internals.ts'

export function createRepeatCheck(env: WorkerEnv): NonNullable<RunServices['mayRunAgain']> {
  const { worker, executor, clock, signal } = env
  const warn = env.warn('a late result waits until the lease of its run can be renewed')
  return async ({ id, run, row: { kind }, settlement }, runner) => {
    const params = { id, run, worker }
    const retrying: RetryOptions = {
      clock,
      signal,
      isTransient: () => true,
      until: () => (settlement.isOver ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY),
      onFailure: warn,
    }
    const [lease] = await (runner?.run(renewExpiredLease, params) ??
      withRetries(retrying, () => executor.lane('settle alone').run(renewExpiredLease, params)))
    // Without a lease, the write that follows does not apply.
    if (lease?.may_run_again !== true) return false
    const message = 'a run continued after its lease had expired; its job runs again'
    notice({
      origin: executor.origin,
      level: 'warn',
      message,
      facts: { worker, job: id, run, kind },
    })
    return true
  }
}
