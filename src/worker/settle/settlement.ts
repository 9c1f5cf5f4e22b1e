import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { SettledRun } from '../../core/contracts/tracing.ts'
import { traceContextOf } from '../../jobs/define/trace-context.ts'
import { newJobRow } from '../../jobs/enqueue/new-job.ts'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import { bytesOf as newJobBytes } from '../../jobs/enqueue/insert.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import type { CompleteAlikeParams } from './complete-statements.ts'
import { hasNoData } from './outcome.ts'
import type { FollowUpRow, JobUpdate, JobUpdateRow, SettledRow } from './settle-statements.ts'
import { queueOf } from '../../core/stored-queue.ts'

/**
 * What to write of a run that has ended. It also has the fields of a settled row: a statement returns
 * only the runs that ended differently, and for all others the settlement serves as the row.
 */
export interface Settlement extends SettledRow {
  readonly update: JobUpdate
  /** Jobs to enqueue, if the update applies. */
  readonly followUps?: readonly NewJob[] | undefined
  /** A failed statement is repeated until then. It advances while the lease is renewed. */
  readonly leaseEndsAt: number
  /** How long the handler ran, in milliseconds. Undefined: it was not called. */
  readonly ranMs?: number | undefined
  /** The stored options of the job, for its trace. */
  readonly options: string | null
}

/** The settlement of a claimed job that does not run here. */
export function settlementOf(
  row: ClaimedRow,
  { update, worker }: { readonly update: JobUpdate; readonly worker: string },
): Settlement {
  const { job_id: id, run, kind, queue, options, lease_ends_at: leaseEndsAt } = row
  return {
    id,
    run,
    kind,
    queue,
    worker,
    outcome: update.outcome,
    dedup_key: row.dedup_key,
    update,
    leaseEndsAt,
    options,
  }
}

/**
 * The parameters for a statement that is sent now. Delays start now; a job that is due at a given
 * time gets the delay until then, however long its settlement has waited.
 */
export function updatesAt(
  now: number,
  settlements: readonly Settlement[],
): { readonly fates: string; readonly now: string } {
  const rows = settlements.map(({ id, run, update }): JobUpdateRow => {
    const { due_ms, restart } = update
    if (restart !== undefined) return { id, run, ...update, restart: undefined }
    if (due_ms === undefined) return { id, run, ...update }
    return { id, run, ...update, delay_ms: Math.max(0, due_ms - now) }
  })
  return { fates: JSON.stringify(rows), now: instantText(now) }
}

export function followUpRows(settlements: readonly Settlement[]): string {
  const rows = settlements.flatMap(({ id, run, followUps = [] }) =>
    followUps.map((job): FollowUpRow => ({ ...newJobRow(job), after_id: id, after_run: run })),
  )
  return JSON.stringify(rows)
}

/** Whether the run has follow-ups, or earlier runs may have saved some. */
export function mayWriteJobs({ update, followUps = [] }: Settlement): boolean {
  return followUps.length > 0 || update.resolveFollowUps !== undefined
}

/** The run completed, enqueues no jobs, and waits for no sender of a signal. */
export function isPlain({ update, followUps }: Settlement): boolean {
  if (update.outcome !== 'completed' || update.finalReceive !== undefined) return false
  return followUps === undefined || followUps.length === 0
}

/**
 * The parameters for plain completions that differ in nothing but the job. Null if they differ in
 * more, or if one of them left a note, an attachment or a result.
 */
export function sameCompletions(
  settlements: readonly Settlement[],
): Omit<CompleteAlikeParams, 'worker'> | null {
  const [first] = settlements
  if (first === undefined) return null
  const { run, update: common } = first
  // Nearly always the same object: see `afterReturn`.
  const isSame = ({ update }: Settlement): boolean =>
    update === common || (hasNoData(update) && update.keep_ms === common.keep_ms)
  if (!hasNoData(common)) return null
  for (const each of settlements) if (each.run !== run || !isSame(each)) return null
  const ids = toPlainArrayLiteral(settlements.map(({ id }) => id))
  return { ids, run, keep_ms: common.keep_ms ?? null }
}

/** What the span of a statement needs to know of a settlement. */
export function tracedSettlement({ queue, options }: Settlement): SettledRun {
  return { queue: queueOf(queue), context: traceContextOf(options) }
}

/** The approximate size of its row: the strings, and 100 bytes for the rest. */
export function bytesOf({ update, followUps }: Settlement): number {
  const { note, attachment, result, error, carry } = update
  const remarks = lengthOf(note) + lengthOf(attachment)
  const own = 100 + remarks + lengthOf(result) + lengthOf(error) + lengthOf(carry)
  return followUps === undefined ? own : followUps.reduce((sum, job) => sum + newJobBytes(job), own)
}

function lengthOf(text: string | undefined): number {
  return text === undefined ? 0 : text.length
}
