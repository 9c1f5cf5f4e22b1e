import type { Executor } from '../../database/connections/executor.ts'
import { LeaseLostError } from '../../errors.ts'
import { CHUNK_SIZE, idsText } from '../../jobs/change/bulk-chunks.ts'
import { planJobs, retryPlanned } from '../../jobs/change/planned-retries.ts'
import { notifyParents } from '../../jobs/workflow/child-statements.ts'
import { lockLease } from '../transaction/transaction-statements.ts'
import { reopenChildren } from './reopen-statements.ts'
import type { ReopenedRow, ReopenParams } from './reopen-statements.ts'

export type RetriedCall = Pick<ReopenParams, 'name' | 'retried_after' | 'after'>

export interface RetriedChildren {
  /** The position after which to continue. Null: all are done. */
  readonly next: number | null
  /** A child is being cancelled, retried or deleted. It can be retried only when that is over. */
  readonly mustWait: boolean
  /** Children without a record. They have to be started again. */
  readonly deleted: readonly ReopenedRow[]
}

interface RetryContext {
  readonly worker: string
  readonly executor: Executor
  readonly hintUntil: () => string
}

const RETRY_PARAMS = {
  states: '{dead,cancelled}',
  is_forced: false,
  discards_signals: false,
  keeps_time: false,
  by: null,
  why: 'its parent was retried',
}

/**
 * Retries the dead and cancelled children of a workflow that was retried manually. They keep their ids,
 * and so their own steps and idempotency keys. New jobs in their place would repeat completed steps.
 */
export function retryChildren(
  { id, run }: { readonly id: string; readonly run: number },
  call: RetriedCall,
  { worker, executor, hintUntil }: RetryContext,
): Promise<RetriedChildren> {
  return executor.lane('settle alone').transaction(async (runner) => {
    const locked = await runner.run(lockLease, { id, run, worker })
    if (locked.length === 0) throw new LeaseLostError(id, run)
    const links = await runner.run(reopenChildren, { ...call, id, run, most: CHUNK_SIZE })
    const reopened = links.filter(({ state }) => state !== 'moving' && state !== 'deleted')
    const params = { ids: idsText(reopened.map((link) => link.child_id)), hint_until: hintUntil() }
    const jobs = await planJobs(runner, { ids: params.ids, states: RETRY_PARAMS.states })
    await retryPlanned(runner, jobs, { ...RETRY_PARAMS, hint_until: params.hint_until })
    // Those that were retried manually and have completed since, and those that a hook keeps from the retry.
    await runner.run(notifyParents, params)
    const deleted = links.filter(({ state }) => state === 'deleted')
    const moving = links.find(({ state }) => state === 'moving')
    if (moving !== undefined) return { next: moving.position - 1, mustWait: true, deleted }
    return { next: links[CHUNK_SIZE - 1]?.position ?? null, mustWait: false, deleted }
  })
}
