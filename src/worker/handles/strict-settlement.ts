import type { Executor } from '../../database/connections/executor.ts'
import { withRetries } from '../../database/connections/with-retries.ts'
import { lockLivingLease } from './handle-statements.ts'
import { settledRuns, settleRun } from '../settle/settle-statements.ts'
import type { SettledRow } from '../settle/settle-statements.ts'
import { emitSettled } from '../settle/run-events.ts'
import { updatesAt } from '../settle/settlement.ts'
import type { Settlement } from '../settle/settlement.ts'

/**
 * Settles a run for `strict`: only if its lease has not ended. One transaction locks the lease and
 * settles the run. If the response to the commit is lost, it looks up whether the run is recorded.
 */
export interface StrictSettlementOptions {
  readonly worker: string
  readonly executor: Executor
  readonly hintUntil: () => string
  readonly signal: AbortSignal
  /** Called with the settled run after the commit. */
  readonly onSettled: (rows: readonly SettledRow[]) => void
}

export function settleStrictly(
  settlement: Settlement,
  { worker, executor, hintUntil, signal, onSettled }: StrictSettlementOptions,
): Promise<boolean> {
  const lane = executor.lane('settle handle')
  const { id, run } = settlement

  async function isRecorded(): Promise<boolean> {
    return (await lane.run(settledRuns, { runs: JSON.stringify([{ id, run }]), worker })).length > 0
  }

  async function settle(): Promise<boolean> {
    const settled = await lane.transaction(async (runner) => {
      if ((await runner.run(lockLivingLease, { id, run, worker })).length === 0) return []
      return runner.run(settleRun, {
        ...updatesAt(executor.clock.now(), [settlement]),
        follow_ups: '[]',
        worker,
        hint_until: hintUntil(),
      })
    })
    onSettled(settled)
    const { update, ranMs } = settlement
    emitSettled(
      executor.events,
      settled.map((row) => ({ ...row, update, ranMs })),
    )
    return settled.length > 0
  }

  return withRetries(
    { clock: executor.clock, until: () => settlement.leaseEndsAt, signal },
    async (isUncertain) => {
      if (isUncertain && (await isRecorded())) return true
      // An earlier attempt may still have been running at the first check. This one waited for its
      // locks, so it has ended by now: check again.
      return (await settle()) || (isUncertain && isRecorded())
    },
  )
}
