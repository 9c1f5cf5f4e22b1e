import { BY_LABEL } from '../../core/contracts/stored-markers.ts'
import { checkOptions, coerceBoolean } from '../../core/options.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { readDecision } from '../../journal/decisions.ts'
import { changeJobs, isIds, STEP_OPTIONS, withoutSkipped } from './bulk.ts'
import type { BulkContext, ChangedStep, Ids, StepOptions } from './bulk.ts'
import { cancelJobs, forceCancelJobs, hooksAmong } from './cancel-statements.ts'
import type { CancelledRow } from './cancel-statements.ts'
import type { JobFilter } from '../inspect/list/list-options.ts'
import { releaseRerunsOf } from '../dedup/rerun-statements.ts'
import { createRelatives, emitCancelled } from '../workflow/relatives.ts'

/** Options for `mill.jobs.cancel`. */
export interface CancelOptions extends StepOptions {
  /**
   * Ends running jobs immediately, without waiting for their handlers. Their results are not
   * recorded. Default: `false`.
   */
  force?: boolean | undefined
}

/**
 * Pending jobs end at once. For running jobs the worker is informed, by a notification or within a second by polling,
 * and aborts the signal of the handler. With `force` the lease is deleted, so that the run can write nothing more.
 */
export function cancel(
  which: Ids | JobFilter,
  options: CancelOptions,
  context: BulkContext,
): Promise<ChangedStep> {
  checkOptions('cancel()', options, ['force', ...STEP_OPTIONS])
  // An unset variable in a template string must not force.
  const force = coerceBoolean(options.force) && !/^(undefined|null)$/.test(String(options.force))
  const decision = readDecision(options)

  // The hooks of one cancel match the filter of the next, and their refunds must not get lost.
  const skipsHooks =
    !isIds(which) && (which?.kind ?? which?.id) === undefined && decision.by !== BY_LABEL

  async function withoutHooks(ids: string, skip: (id: string) => void): Promise<string> {
    return withoutSkipped(ids, await context.runner().run(hooksAmong, { ids }), skip)
  }

  async function apply(
    all: string,
    states: string,
    skip: (id: string) => void,
  ): Promise<readonly string[]> {
    const ids = skipsHooks ? await withoutHooks(all, skip) : all
    const statement = force ? forceCancelJobs : cancelJobs
    const rows = await context.runner().run(statement, { ids, states, ...decision })
    const ended = emitCancelled(context.events, rows)
    await freeKeys(rows)
    if (decision.by !== BY_LABEL) await notifyRelatives(ended, context)
    return rows.map(({ job_id }) => job_id)
  }

  /** Makes the jobs due that waited for the end of these runs. */
  async function freeKeys(rows: readonly CancelledRow[]): Promise<void> {
    const keys = rows.filter(({ kind, dedup_key }) => kind !== null && dedup_key !== null)
    if (keys.length === 0) return
    const hint_until = context.hintUntil()
    await context.runner().run(releaseRerunsOf, { keys: JSON.stringify(keys), hint_until })
  }

  return changeJobs(which, { states: ['pending', 'running'], apply }, { options, context })
}

// The caller does not wait until a million children are cancelled.
const CANCEL_CHILDREN_TIMEOUT_MS = 1_000

/** Workers scan for what is left, so a failure here does not fail the cancel. */
export function notifyRelatives(
  ids: readonly string[],
  context: Pick<BulkContext, 'clock' | 'events' | 'hintUntil'> & { readonly runner: () => Runner },
): Promise<void> {
  const end = context.clock.elapsed() + CANCEL_CHILDREN_TIMEOUT_MS
  const isStopped = (): boolean => context.clock.elapsed() > end
  const relatives = createRelatives({ ...context, runner: context.runner(), isStopped })
  return relatives.ended(ids).catch(() => undefined)
}
