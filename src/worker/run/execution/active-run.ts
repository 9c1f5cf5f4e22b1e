import { storedOption } from '../../../core/job-options.ts'
import { RunScope } from '../../../core/run-scope.ts'
import type { Clock } from '../../../core/time/clock.ts'
import type { NewJob } from '../../../jobs/enqueue/new-job.ts'
import { decodePolicy, stricter, withMaxTimeout } from '../../../jobs/define/policy.ts'
import type { Policy } from '../../../jobs/define/policy.ts'
import type { OptionCheck } from '../../outdated/missing-options.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import { afterRejectedRecord, NO_REMARKS } from '../../settle/outcome.ts'
import type { Remarks } from '../../settle/outcome.ts'
import type { JobUpdate } from '../../settle/settle-statements.ts'
import type { Settlement } from '../../settle/settlement.ts'
import type { EndedRun } from '../../settle/settler.ts'
import { NO_FOLLOW_UPS } from './handler-end.ts'
import type { HandlerEnd, RunServices } from '../handler/internals.ts'
import type { WaitingRun } from '../dispatch/waiting-runs.ts'
import type { WorkflowSummary } from '../../steps/workflow-host.ts'
import type { AbortMode } from '../../handlers.ts'
import { LeaseLostError } from '../../../errors.ts'
import { expiredLeaseError } from '../../lease/tracked-runs.ts'
import { LazyAbortController } from '../../lazy-abort-controller.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { BatchCall } from '../../batch/batch-call.ts'

/** A job whose handler is running. */
export interface JobAtWork {
  readonly id: string
  readonly kind: string
  readonly run: number
  /** The name of the member that stores the job. Only for `fleet.worker()`. */
  readonly member?: string
}

/**
 * A run, as the parts of the worker see it. It is one object from the claim to the record: it waits
 * for a slot (`WaitingRun`), its handler runs, and then it is its own settlement (`EndedRun`).
 */
export interface ActiveRun extends WaitingRun, EndedRun {
  readonly failures: number
  readonly row: ClaimedRow
  readonly policy: Policy
  readonly scope: RunScope
  leaseEndsAt: number
  /** When its handler was called. */
  startedAt: number
  /** How long its handler ran, rounded to milliseconds. Undefined until it has ended. */
  ranMs: number | undefined
  /** How long the job had been due when it started, rounded to milliseconds. */
  readonly waitedMs: number
  /** How many ancestors the job has. */
  readonly depth: number
  /** Undefined: its handler has used no workflow method. */
  readonly asWorkflow: WorkflowSummary | undefined
  /** It was claimed within the limits of its queue. */
  isLimited: boolean
  /** Set when its batch starts. */
  batchCall: BatchCall | undefined
  /** Its index in the `RunningSet`. */
  index: number
  /** The event loop was blocked for a third of its lease. */
  wasStalled?: true | undefined
  /** Why its signal was aborted. */
  readonly abortReason: Error | undefined
  readonly stop: Pick<LazyAbortController, 'isSignalRead' | 'abort'>
  /** Whether it keeps its slot past a timeout, or only for the backoff of a step. */
  blocksSlot(): boolean
  /** Calls the handler. */
  start(now: number): void
  /** The worker stops. `mode` is its option `abort`. */
  shutDown(reason: Error, mode: AbortMode): void
  /** The grace period is over: ends the run within a second, even if the handler has not ended. */
  release(): void
}

export interface ExecuteContext {
  readonly worker: string
  readonly clock: Clock
  readonly services: RunServices
  /** The worker's limit of failures. The job's own limit may be lower. */
  readonly failures: number | null
  readonly checkOptions?: OptionCheck
  /** The run was aborted while it waited for a slot. */
  readonly onAborted: (run: ActiveRun, reason: Error) => void
  /** How the run ends is decided. Called once. */
  readonly onEnd: (run: ActiveRun, end: HandlerEnd) => void
  /** The run is recorded. `isApplied` is false if the lease was lost: then nothing was written. */
  readonly onWritten: (run: ActiveRun, isApplied: boolean) => void
  /** The run could not be recorded. */
  readonly onWriteError: (run: ActiveRun, error: unknown) => void
}

/** The data of a run: its job, its lease, its signal and, once it has ended, its settlement. */
export abstract class RunData implements ActiveRun {
  readonly row: ClaimedRow
  readonly policy: Policy
  readonly scope: RunScope
  remarks: Remarks = NO_REMARKS
  leaseEndsAt: number
  renewAt: number
  startedAt = 0
  isWaiting = false
  isEnded = false
  isLeaseLost = false
  isLimited = false
  batchCall: BatchCall | undefined = undefined
  logLines = 0
  declare progressSaved: Promise<unknown> | undefined
  declare wasStalled: true | undefined
  index = -1
  ranMs: number | undefined = undefined
  asWorkflow: WorkflowSummary | undefined = undefined
  /** Set when the run ends. */
  update!: JobUpdate
  followUps: readonly NewJob[] = NO_FOLLOW_UPS
  protected readonly context: ExecuteContext
  #stop: LazyAbortController | undefined

  constructor(row: ClaimedRow, context: ExecuteContext, maxTimeoutMs?: number) {
    this.row = row
    this.scope = new RunScope(row.job_id)
    this.policy = withMaxTimeout(
      stricter(decodePolicy(row.options), context.failures),
      maxTimeoutMs,
    )
    this.leaseEndsAt = row.lease_ends_at
    this.renewAt = row.lease_ends_at - (row.lease_ms * 2) / 3
    this.context = context
  }

  abstract blocksSlot(): boolean
  abstract start(now: number): void
  abstract shutDown(reason: Error, mode: AbortMode): void
  abstract abandon(): void
  abstract release(): void

  get id(): string {
    return this.row.job_id
  }

  get run(): number {
    return this.row.run
  }

  get kind(): string {
    return this.row.kind
  }

  get queue(): StoredQueue {
    return this.row.queue
  }

  get failures(): number {
    return this.asWorkflow?.hasProgressed === true ? 0 : this.row.failures
  }

  get worker(): string {
    return this.context.worker
  }

  get waitedMs(): number {
    return Math.round(this.startedAt - this.row.due_at)
  }

  get leaseMs(): number {
    return this.row.lease_ms
  }

  get outcome(): JobUpdate['outcome'] {
    return this.update.outcome
  }

  get dedup_key(): string | null {
    return this.row.dedup_key
  }

  get options(): string | null {
    return this.row.options
  }

  /** It is among the stored options, so a worker knows a child without a query. */
  get depth(): number {
    const depth = storedOption(this.row.options, 'depth')
    return typeof depth === 'number' ? depth : 0
  }

  get item(): Settlement {
    return this
  }

  get abortReason(): Error | undefined {
    return this.#stop?.reason
  }

  get stop(): LazyAbortController {
    this.#stop ??= new LazyAbortController((reason) => {
      if (reason instanceof LeaseLostError) this.scope.interrupt(reason)
    })
    return this.#stop
  }

  abort(reason: Error): void {
    if (this.isWaiting) this.context.onAborted(this, reason)
    else this.stop.abort(reason)
  }

  // The settlement removes the lease. From here on that does not mean that the lease is lost.
  settling(): void {
    this.isEnded = true
  }

  settlementUndone(): void {
    this.isEnded = false
    // The lease ended while the transaction was open.
    if (this.isLeaseLost) this.stop.abort(expiredLeaseError(this))
  }

  flushReports(signal: AbortSignal): Promise<unknown> | undefined {
    if (this.logLines === 0) return this.progressSaved
    return this.context.services.logs.flushAfterRun(signal).then(() => this.progressSaved)
  }

  resolve(isApplied: boolean): void {
    this.context.onWritten(this, isApplied)
  }

  reject(error: unknown): void {
    this.context.onWriteError(this, error)
  }

  shrinkRecord(cause: unknown): boolean {
    const update = afterRejectedRecord(this, this.update, cause)
    if (update === null) return false
    this.update = update
    // A dead job enqueues none.
    if (update.outcome === 'dead') this.followUps = NO_FOLLOW_UPS
    return true
  }
}
