import type { Duration } from '../../core/time/duration.ts'
import type { MustBeJson } from '../../core/json.ts'
import type { OneOf } from '../../core/one-of.ts'
import type { InputOf, JobKind, StoredResultOf } from '../../jobs/define/kind.ts'
import type { InputArgs } from '../../jobs/define/options.ts'
import type { StampedOptions } from '../../jobs/define/stamped-options.ts'
import type { AttemptOptions } from '../../jobs/define/step-options.ts'
import type { SignalName, SignalOf } from '../../jobs/workflow/signal-sender.ts'

/**
 * The methods that make a handler a workflow. After each wait, failure or crash a worker calls the
 * handler again from the top, and what is recorded returns at once. Each name is used once in a run.
 *
 * A wait abandons the handler: its promise is never settled, and no `finally` runs.
 */
export interface WorkflowRun<K extends JobKind = JobKind> {
  /**
   * Calls `fn` and records its result. `fn` gets an idempotency key that is the same at every attempt.
   *
   * If `fn` throws, it is called again after a backoff: in this run if the step has a `retry`, otherwise in
   * a new one. At its limit of failures, or after `GiveUp`, the step throws `StepFailedError`, now and in
   * every later run. `fn` gets its second argument only if the step or the kind has `retry` or `timeout` for steps.
   *
   * @example
   * const { receipt } = await run.step('charge', (key) => bank.charge({ key, cents }))
   */
  step<T>(
    name: string,
    fn: StepFunction<[key: string, attempt: StepAttempt], T>,
    options?: RunStepOptions,
  ): Promise<T>
  step<T>(name: string, fn: StepFunction<[key: string], T>, options?: RunStepOptions): Promise<T>
  /**
   * Calls `fn` when this run ends, however it ends. Unlike `finally`, that includes a wait. The last one is called first.
   *
   * @example
   * const browser = await launch()
   * run.defer(() => browser.close())
   */
  defer(fn: () => unknown): void
  /**
   * Continues after a duration, or at a time. Meanwhile the job uses no slot and no connection.
   *
   * @example
   * await run.sleep('before the survey', '1d')
   */
  sleep(name: string, until: Duration | Date): Promise<void>
  /**
   * Waits for a signal that the kind declares, and returns its data. The signal may have been sent
   * before. Throws `WaitTimeoutError` after `timeout` (default: none).
   *
   * @example
   * const { parcel } = await run.waitFor('packed', { timeout: '7d' })
   */
  waitFor<N extends SignalName<K>>(
    name: N,
    options?: { timeout?: Duration | undefined },
  ): Promise<SignalOf<K, N>>
  /**
   * Returns the oldest unread signal with one of these names, or null after `timeout` (default: none). Each signal is
   * returned once. `name` is the name of this wait among the steps.
   *
   * @example
   * const event = await run.receive(`event ${count}`, ['add', 'checkout'], { timeout: '1h' })
   * if (event?.signal === 'add') items.push(event.data)
   */
  receive<N extends SignalName<K>>(
    name: string,
    signals: readonly N[],
    options?: { timeout?: undefined },
  ): Promise<ReceivedSignal<K, N>>
  receive<N extends SignalName<K>>(
    name: string,
    signals: readonly N[],
    options: { timeout?: Duration | undefined },
  ): Promise<ReceivedSignal<K, N> | null>
  /**
   * Starts a child job once, and returns its result. Throws `CallFailedError` if the child is dead or
   * was cancelled. When this job ends, its unfinished children are cancelled.
   *
   * @example
   * const { pdf } = await run.call(invoice, { order })
   */
  call<J extends JobKind>(kind: J, ...args: InputArgs<J, CallOptions>): Promise<StoredResultOf<J>>
  /**
   * Starts a child job for each input, up to a million, and returns when all have ended. Until all are
   * started, each run reads the inputs again, so keep their order.
   *
   * @example
   * const { dead } = await run.callMany(resize, pictures)
   */
  callMany<J extends JobKind>(
    kind: J,
    inputs: Iterable<InputOf<J>> | AsyncIterable<InputOf<J>>,
    options?: CallOptions,
  ): Promise<CallCounts>
}

/** What `run.receive` returns. Check `signal` to get the type of `data`. */
export type ReceivedSignal<K extends JobKind, N extends string> = N extends unknown
  ? { readonly signal: N; readonly data: SignalOf<K, N> }
  : never

/** The function of a step. Its result is stored as JSON. */
export type StepFunction<Args extends unknown[], T> = ((...args: Args) => T | Promise<T>) &
  MustBeJson<T, 'what a step returns'>

/** The second argument of the function of a step. */
export interface StepAttempt {
  /** Aborts at the `timeout` of the step, and with `run.signal`. */
  readonly signal: AbortSignal
  /** Counts from 1. */
  readonly attempt: number
}

export interface RunStepOptions extends AttemptOptions {
  /** The name that the step had in an earlier release. It keeps its record and its idempotency key. */
  renamedFrom?: string | undefined
}

/** The options of `enqueue`, without `id` and `dedup`. */
export type CallOptions = StampedOptions & {
  /** The name of the call among the steps. Default: the name of the kind. */
  name?: string | undefined
} & OneOf<{ delay?: Duration | undefined } | { at?: Date | undefined }>

/** How the children of `run.callMany` have ended. */
export interface CallCounts {
  readonly completed: number
  readonly dead: number
  readonly cancelled: number
}
