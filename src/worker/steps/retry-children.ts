import type { Executor, Runner } from '../../database/connections/executor.ts'
import { LeaseLostError } from '../../errors.ts'
import { CHUNK_SIZE, idsText } from '../../jobs/change/bulk-chunks.ts'
import { cancelJobs } from '../../jobs/change/cancel-statements.ts'
import { notifyRelatives } from '../../jobs/change/cancel.ts'
import { planJobs, retryPlanned } from '../../jobs/change/planned-retries.ts'
import { notifyParents } from '../../jobs/workflow/child-statements.ts'
import { emitCancelled } from '../../jobs/workflow/relatives.ts'
import { lockLease } from '../transaction/transaction-statements.ts'
import { detachLinks, moveLinks, reopenChildren } from './reopen-statements.ts'
import type { ReopenedRow, ReopenParams } from './reopen-statements.ts'

export type RetriedCall = Pick<ReopenParams, 'name' | 'retried_after' | 'after' | 'last'>

export interface ChildMove {
  readonly id: string
  readonly position: number
}

type ParentRun = Pick<ReopenParams, 'id' | 'run'>

export const CHILD_POLL_INTERVAL_MS = 250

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
  keeps_refusal: true,
  by: null,
  why: 'its parent was retried',
}

/**
 * Retries the dead and cancelled children of a workflow that was retried manually. They keep their ids,
 * and so their own steps and idempotency keys. New jobs in their place would repeat completed steps.
 */
export function retryChildren(
  { id, run }: ParentRun,
  call: RetriedCall,
  { worker, executor, hintUntil }: RetryContext,
): Promise<RetriedChildren> {
  return withLease({ id, run }, { worker, executor }, async (runner) => {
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

export async function moveChildren(
  parent: ParentRun,
  moves: readonly ChildMove[],
  context: RetryContext,
): Promise<void> {
  const ids = idsText(moves.map(({ id }) => id))
  const positions = `{${moves.map(({ position }) => position).join(',')}}`
  await withLease(parent, context, (runner) => runner.run(moveLinks, { ids, positions }))
}

const CANCEL_PARAMS = {
  states: '{pending,running}',
  by: null,
  why: 'its parent was retried with other inputs',
}

export async function detachChildren(
  parent: ParentRun,
  children: readonly string[],
  context: RetryContext,
): Promise<boolean> {
  const ids = idsText(children)
  const { cancelled, counts } = await withLease(parent, context, async (runner) => ({
    cancelled: await runner.run(cancelJobs, { ...CANCEL_PARAMS, ids }),
    counts: await runner.run(detachLinks, { ids }),
  }))
  const { executor, hintUntil } = context
  const { clock, events } = executor
  const runner = (): Runner => executor.lane('settle alone')
  await notifyRelatives(emitCancelled(events, cancelled), { clock, events, hintUntil, runner })
  return counts[0]?.live === 0
}

function withLease<T>(
  { id, run }: ParentRun,
  { worker, executor }: Omit<RetryContext, 'hintUntil'>,
  work: (runner: Runner) => Promise<T>,
): Promise<T> {
  return executor.lane('settle alone').transaction(async (runner) => {
    const locked = await runner.run(lockLease, { id, run, worker })
    if (locked.length === 0) throw new LeaseLostError(id, run)
    return work(runner)
  })
}
