import { checkOptions } from '../../core/options.ts'
import type { DurationInput } from '../../core/time/duration.ts'
import { checkLeaseDuration, checkDuration } from '../../core/time/duration.ts'
import type { TraceContext } from '../../core/contracts/tracing.ts'
import type { CarryOf, JobKind, NameOf, ParsedOf, ResultOf } from '../../jobs/define/kind.ts'
import type { Definition } from '../../jobs/define/definition.ts'
import { traceContextOf } from '../../jobs/define/trace-context.ts'
import { inputIdOf } from '../claimed-row.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import type { StoredValues } from '../run/services/stored-values.ts'
import {
  afterGiveUp,
  afterPause,
  afterRelease,
  afterReturn,
  afterThrow,
  afterRateLimit,
} from '../settle/outcome.ts'
import type { JobRun } from '../settle/outcome.ts'
import { dueTimeOf } from '../run/handler/public-types.ts'
import type { PauseUntil } from '../run/handler/public-types.ts'
import type { HandlerState } from '../run/handler/handler-state.ts'
import type { JobUpdate } from '../settle/settle-statements.ts'
import { afterInterruption } from '../settle/interruptions.ts'
import { queueFields } from '../../core/stored-queue.ts'
import { RateLimited } from '../settle/control-errors.ts'
import type { Hold } from '../settle/control-errors.ts'
import { isInstance } from '../is-instance.ts'

/**
 * A job that you claimed with `mill.claim` to run it yourself. End the run with one of the methods.
 * The rules are the same as in a worker, but nothing happens automatically: the lease is not
 * renewed, and the job's `timeout` has no effect.
 *
 * Each method returns whether it took effect. `false` means that the handle has lost the job or has
 * already ended it, and nothing was written. If a method throws, the run has not ended, and you can
 * call another one.
 */
export interface Handle<K extends JobKind> extends AsyncDisposable {
  readonly id: string
  /** Equals `id` until the input changes, like `run.inputId`. */
  readonly inputId: string
  readonly kind: NameOf<K>
  readonly queue: string
  /** The group (such as a tenant) within the queue. Absent if there is none. */
  readonly group?: string
  /** The input, as parsed by the kind's schema. */
  readonly input: ParsedOf<K>
  /**
   * The number of this run: 1 for the first, and higher for each later one. It is never reused, so
   * it can serve as a fencing token.
   */
  readonly run: number
  /** How many runs of this job failed before this one. */
  readonly failures: number
  /**
   * The trace context of the span that enqueued the job. Null if it was enqueued without `tracing`.
   *
   * @example
   * ```ts
   * import { context, propagation, ROOT_CONTEXT } from '@opentelemetry/api'
   *
   * for (const job of await mill.claim({ kinds: [charge], limit: 1 })) {
   *   // Spans that `chargeCard` creates become children of the enqueue span.
   *   const parent = propagation.extract(ROOT_CONTEXT, job.trace ?? {})
   *   const pay = () => chargeCard(job.input.cents, { idempotencyKey: job.id })
   *   await job.complete(await context.with(parent, pay))
   * }
   * ```
   */
  readonly trace: TraceContext | null
  /** When the lease expires. Until then no worker takes the job. `heartbeat` extends it. */
  readonly leaseEndsAt: Date
  /** Data for the next run. `retry` and `pause` save it. */
  carry: CarryOf<K>
  /** Completes the job. The result is stored if the kind declares one. */
  complete(
    ...result: undefined extends ResultOf<K> ? [result?: ResultOf<K>] : [result: ResultOf<K>]
  ): Promise<boolean>
  /**
   * Fails this run and records `error`. The job runs again after `delay` or its backoff, or is dead
   * if it has reached its failure limit. If `error` is a `RateLimited`, the run does not fail and a
   * hold is set, as in a worker.
   */
  retry(options?: { delay?: DurationInput | undefined; error?: unknown }): Promise<boolean>
  /** Makes the job dead immediately, however many retries it has left. */
  fail(error: unknown): Promise<boolean>
  /** Ends this run, and runs the job again later. This does not count as a failure. */
  pause(until: PauseUntil): Promise<boolean>
  /**
   * Returns the job to its position in the queue. This does not count as a failure. Leaving an
   * `await using` block does the same, except that a job with `retry.crashes: 1` is then dead.
   */
  release(): Promise<boolean>
  /**
   * Renews the lease, so that it expires `extend` from now. The default is its length at the claim.
   * Returns `false` if the lease has expired.
   */
  heartbeat(extend?: DurationInput): Promise<boolean>
}

/**
 * A handle for a job of one of these kinds. Check `handle.kind` to narrow the types of input,
 * carry and result.
 */
export type JobHandle<K extends JobKind = JobKind> = K extends JobKind ? Handle<K> : never

export interface HandleParts {
  readonly row: ClaimedRow
  readonly job: JobRun
  readonly definition: Definition
  readonly input: unknown
  readonly state: HandlerState
  readonly leaseMs: number
}

/** What a handle needs from the client. */
export interface HandleServices {
  /** Writes an update. False: the lease is lost. */
  readonly settle: (request: SettleRequest) => Promise<boolean>
  /** Moves the end of the lease, and returns it. Null: the lease has ended or is lost. */
  readonly extend: (job: JobRun, extendMs: number) => Promise<number | null>
  /** Stores the hold, and returns it. */
  readonly hold: (error: RateLimited) => Promise<Hold>
  readonly storedValues: StoredValues
  readonly onSettled: (handle: Handle<JobKind>) => void
}

export interface SettleRequest {
  readonly update: JobUpdate
  /** A function, because `heartbeat` moves it. */
  readonly leaseEndsAt: () => number
}

export function createHandle(parts: HandleParts, services: HandleServices): Handle<JobKind> {
  const { row, job, definition, state, leaseMs } = parts
  let leaseEndsAt = row.lease_ends_at
  let decision: Promise<boolean> | undefined

  /**
   * The first method that is called ends the job. Later ones return false, unless the first threw.
   */
  async function decide(updateOf: () => JobUpdate): Promise<boolean> {
    const earlier = decision
    if (earlier !== undefined && (await hasEnded(earlier))) return false
    // Another call may have ended the job meanwhile.
    if (decision !== earlier) return decide(updateOf)
    const settling = settle(updateOf())
    decision = settling
    return settling
  }

  async function settle(update: JobUpdate): Promise<boolean> {
    const isApplied = await services.settle({ update, leaseEndsAt: () => leaseEndsAt })
    services.onSettled(handle)
    return isApplied
  }

  function afterRetry({ delay, error }: { delay?: unknown; error?: unknown }): JobUpdate {
    const cause = error ?? new Error('retry() was called without an error')
    const update = afterThrow(job, cause, state.changedCarry())
    if (delay === undefined || update.outcome !== 'retried') return update
    return { ...update, delay_ms: checkDuration('delay', delay, { zero: true }) }
  }

  const handle: Handle<JobKind> = {
    id: job.id,
    inputId: inputIdOf(row),
    kind: row.kind,
    ...queueFields(row.queue),
    input: parts.input,
    run: job.run,
    failures: job.failures,
    trace: traceContextOf(row.options),
    get leaseEndsAt() {
      return new Date(leaseEndsAt)
    },
    get carry() {
      return state.carry
    },
    set carry(value) {
      state.carry = value
    },
    complete: (result?: unknown) =>
      decide(() => {
        const ended = { ...job }
        const text = services.storedValues.result(definition, result, ended)
        return afterReturn(ended, text)
      }),
    async retry(options = {}) {
      checkOptions('retry()', options, ['delay', 'error'])
      const { error } = options
      if (!isInstance(error, RateLimited)) return decide(() => afterRetry(options))
      if (decision !== undefined && (await hasEnded(decision))) return false
      const hold = await services.hold(error)
      return decide(() => afterRateLimit(job, hold, state.changedCarry()))
    },
    fail: (error) => decide(() => afterGiveUp(job, error)),
    pause: (until) =>
      decide(() => {
        const dueTime = dueTimeOf(until)
        return afterPause(job, { until: dueTime, carry: state.changedCarry() })
      }),
    release: () => decide(() => afterRelease(job)),
    async heartbeat(extend) {
      const extendMs = extend === undefined ? leaseMs : checkLeaseDuration('extend', extend)
      if (decision !== undefined && (await hasEnded(decision))) return false
      const ends = await services.extend(job, extendMs)
      if (ends === null) return false
      leaseEndsAt = Math.max(leaseEndsAt, ends)
      return true
    },
    async [Symbol.asyncDispose]() {
      await decide(() => afterInterruption(job, 'its handle was disposed of without an outcome'))
    },
  }
  return handle
}

/** Whether the method ended the job. One that threw did not. */
function hasEnded(decision: Promise<boolean>): Promise<boolean> {
  return decision.then(
    () => true,
    () => false,
  )
}
