import { SKIPPED } from '../../database/connections/batcher.ts'
import type { Lane, Runner } from '../../database/connections/executor.ts'
import type { LanePool } from '../../database/connections/lane-pool.ts'
import { withLockTimeout } from '../../database/connections/lock-timeout.ts'
import { forever, isLockTimeout, withRetries } from '../../database/connections/with-retries.ts'
import type { RetryOptions } from '../../database/connections/with-retries.ts'
import type { CancelledRow } from '../../jobs/change/cancel-statements.ts'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import { emitCancelled } from '../../jobs/workflow/relatives.ts'
import { writeFollowUps } from '../follow-ups/write-follow-ups.ts'
import { createLockWait, findSkipped } from '../lease/locked-leases.ts'
import { createTransientCheck } from './batch-settler.ts'
import { completeRuns } from './complete-statements.ts'
import { assertNoSignal, reopenReceive, SignalConflict } from './final-receive.ts'
import { restart } from './restart.ts'
import { settledRuns, settleRun } from './settle-statements.ts'
import type { SettledRow } from './settle-statements.ts'
import { settledRows } from './settled-rows.ts'
import { mayWriteJobs, updatesAt } from './settlement.ts'
import type { Settlement } from './settlement.ts'
import { emitSettled } from './run-events.ts'
import type { SettledEventRow } from './run-events.ts'
import type { Shared } from '../worker-context.ts'
import { reportOutage } from '../../database/connections/outage-log.ts'

/**
 * Settles a run that enqueues jobs with dedup keys or with ids that the handler chose. Such a job may
 * have to merge with another one, or to wait until another transaction commits or rolls back the
 * same key. So the run is settled in a transaction of its own and delays no batch. It waits for a
 * lock for a second at most, and then starts again. Restarts, saved follow-ups, `strict` handles
 * and completions after an empty `receive` need such a transaction too.
 */
export interface KeyedSettlementOptions extends Shared<'worker' | 'executor' | 'hintUntil'> {
  readonly lanes: Pick<LanePool, 'run'>
  readonly writeJobs: (runner: Runner, jobs: readonly NewJob[]) => Promise<unknown>
  readonly signal: AbortSignal
  /** The application waits for the result, so retries end with the lease, also without a connection. */
  readonly isAwaited?: boolean
  readonly onLocked?: (kind: string, error: unknown) => void
  /** Called for each other failure after which the transaction is repeated. */
  readonly onFailure?: (error: unknown) => void
  /** Runs first in the transaction. False: the run is not settled. */
  readonly precondition?: ((runner: Runner) => Promise<boolean>) | undefined
  /** Called with the settled run after the commit. Not called if the response was lost. */
  readonly onSettled: (rows: readonly SettledRow[]) => void
}

/** True if the update was applied. Its jobs are enqueued in the same commit. Rejects with `SignalConflict` if a signal prevents it. */
export async function settleKeyed(
  settlement: Settlement,
  options: KeyedSettlementOptions,
): Promise<boolean> {
  const { id, run, update, followUps = [] } = settlement
  const { worker, executor, lanes, writeJobs, hintUntil, signal, onSettled } = options

  async function isRecorded(lane: Lane): Promise<boolean> {
    const runs = JSON.stringify([{ id, run }])
    return (await lane.run(settledRuns, { runs, worker })).length > 0
  }

  function inTransaction<T>(lane: Lane, work: (runner: Runner) => Promise<T>): Promise<T> {
    const mayWait = mayWriteJobs(settlement) || update.restart !== undefined
    return mayWait ? withLockTimeout(lane, work) : lane.transaction(work)
  }

  /** After the grace period the job is paused instead, so that another worker waits for the sender. */
  function skipIfSenderIsOpen(error: unknown): typeof SKIPPED {
    if (!(error instanceof SignalConflict) || error.hasArrived || signal.aborted) throw error
    if (lockWait.isLong) options.onLocked?.(settlement.kind, error)
    return SKIPPED
  }

  /** The server plans each statement of this transaction anew, so a completion uses the smaller one. */
  async function moveJob(runner: Runner): Promise<SettledEventRow | undefined> {
    const params = { ...updatesAt(executor.clock.now(), [settlement]), worker }
    if (update.outcome === 'completed') {
      const [result] = await runner.run(completeRuns, params)
      return settledRows(result, [settlement])[0]
    }
    const [row] = await runner.run(settleRun, {
      ...params,
      follow_ups: '[]',
      hint_until: hintUntil(),
    })
    return row && { ...row, update, ranMs: settlement.ranMs }
  }

  async function settle(lane: Lane): Promise<boolean | typeof SKIPPED> {
    let children: readonly CancelledRow[] = []
    const settled = await inTransaction(lane, async (runner) => {
      if ((await options.precondition?.(runner)) === false) return undefined
      const row = await moveJob(runner)
      if (row === undefined && (await findSkipped(runner, [settlement], worker)).length > 0)
        return SKIPPED
      // If the job was cancelled meanwhile, its pause does not apply, nor do the jobs
      // that it enqueued.
      if (row?.outcome !== update.outcome) return row
      const jobs = (await update.resolveFollowUps?.(runner)) ?? followUps
      if (update.restart !== undefined) children = await restart(runner, settlement, update.restart)
      if (update.reopens !== undefined)
        await runner.run(reopenReceive, { id, name: update.reopens })
      await writeFollowUps(jobs, { runner, parent: id, executor, writeJobs })
      if (update.finalReceive !== undefined)
        await assertNoSignal(runner, settlement, update.finalReceive.name)
      return row
    }).catch(skipIfSenderIsOpen)
    if (settled === undefined || settled === SKIPPED) return settled ?? false
    onSettled([settled])
    emitSettled(executor.events, [settled])
    emitCancelled(executor.events, children)
    return true
  }

  const leaseEndsAt = (): number => settlement.leaseEndsAt
  const retrying: RetryOptions = {
    clock: executor.clock,
    until: options.isAwaited === true ? leaseEndsAt : forever,
    isTransient: createTransientCheck(),
    onFailure: (error) => {
      if (isLockTimeout(error)) options.onLocked?.(settlement.kind, error)
      else (options.onFailure ?? reportOutage)(error)
    },
    signal,
  }
  const lockWait = createLockWait(id, signal)
  for (;;) {
    const result = await withRetries(retrying, (isUncertain) =>
      lanes.run(async (lane) => {
        lockWait.isUncertain ||= isUncertain
        if (isUncertain && (await isRecorded(lane))) return true
        // An earlier attempt may still have been running at the first check. If the lease is gone, it has ended: check again.
        return (await settle(lane)) || (lockWait.isUncertain && isRecorded(lane))
      }),
    )
    if (result !== SKIPPED) return result
    await lockWait.next(options.isAwaited === true && executor.clock.now() > leaseEndsAt())
  }
}
