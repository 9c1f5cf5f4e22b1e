import { pendingShutdowns } from '../core/async/closing.ts'
import type { DurationInput } from '../core/time/duration.ts'
import { checkDuration } from '../core/time/duration.ts'
import { runDetached } from '../core/async/run-detached.ts'
import { untilAborted } from '../core/async/signals.ts'
import type { OutboxDefinition } from '../core/contracts/message-producer.ts'
import { pauseBriefly, rejectClosed } from '../core/async/closed.ts'
import { createWarn } from '../core/warn.ts'
import type { Warn } from '../core/warn.ts'
import { failureSignalsOf } from '../database/drivers/pglite/pglite.ts'
import { ClosedError, InvalidOptionError } from '../errors.ts'
import type { JobKind, NameOf } from '../jobs/define/kind.ts'
import type { JobAtWork } from './run/execution/active-run.ts'
import type { Deliver } from './deliver.ts'
import {
  deliveredKind,
  handledKind,
  handledKindsOf,
  withHandler,
  withMiddleware,
  batchedKind,
} from './handlers.ts'
import type { HandledKind, HandlerOptions, Handlers, Once, BatchOptions } from './handlers.ts'
import { checkWorkerOptions, setupOf, withChanges } from './options.ts'
import type { CheckedWorkerOptions, WorkerChanges, WorkerOptions, WorkerSetup } from './options.ts'
import type { WorkerActivity, WorkerControl } from './control/worker-control.ts'
import { startWorker } from './worker.ts'
import type { StartedWorker } from './worker.ts'
import type { WorkerContext } from './worker-context.ts'
import { ineffectiveOptions } from './option-warnings.ts'
import type { BatchHandler } from './batch/batch-handler.ts'
import { notice } from '../core/contracts/telemetry.ts'
import type { Origin } from '../core/contracts/telemetry.ts'
import { rejectTimeAsOptions } from '../core/options.ts'

/**
 * Claims and runs jobs of the kinds that it has handlers for. Create one with `mill.worker()`.
 *
 * @example
 * ```ts
 * import { shutdownSignal } from 'millrace'
 *
 * const worker = mill.worker({ concurrency: 20 }).use(handlers)
 * await worker.run({ signal: shutdownSignal() })
 * await mill.close() // its connections would keep the process alive
 * ```
 */
export interface Worker<Names extends string = never> extends AsyncDisposable {
  /** The worker's id, `host:pid:random`, as it appears in the journal and in `explain`. */
  readonly id: string
  /** The jobs whose handlers are running. */
  readonly running: readonly JobAtWork[]
  /** True from `pause` until `resume`. */
  readonly isPaused: boolean
  /**
   * Registers the handler of a kind. Call it before `start`. Throws `UnknownKindError` if the kind
   * already has a handler.
   *
   * @example
   * ```ts
   * worker.handle(welcome, async ({ userId }, run) => {
   *   await sendMail(userId, { idempotencyKey: run.id, signal: run.signal })
   * })
   * ```
   */
  handle<K extends JobKind>(
    kind: K,
    handler: Once<K, Names>,
    options?: HandlerOptions,
  ): Worker<Names | NameOf<K>>
  /**
   * Registers a handler that receives a batch of jobs in one call. Call it before `start`.
   *
   * @example
   * ```ts
   * worker.handleMany(index, (jobs) => search.upsert(jobs.map(({ input }) => input)), {
   *   size: 100,
   *   within: '50ms',
   * })
   * ```
   */
  handleMany<K extends JobKind>(
    kind: K,
    handler: Once<K, Names, BatchHandler<K>>,
    options: BatchOptions,
  ): Worker<Names | NameOf<K>>
  /**
   * Registers the function that delivers the messages of an outbox. Messages with the same key are
   * delivered in order, and different keys concurrently. Call it before `start`. Throws
   * `UnknownKindError` if the outbox already has one.
   *
   * @example
   * ```ts
   * worker.deliver(webhooks, async (message, { id, signal }) => {
   *   const headers = { 'content-type': 'application/json', 'idempotency-key': id }
   *   const body = JSON.stringify(message)
   *   const response = await fetch(url, { method: 'POST', redirect: 'manual', headers, body, signal })
   *   if (!response.ok) throw new Error(`the receiver responded with ${response.status}`)
   * })
   * ```
   */
  deliver<O extends OutboxDefinition>(
    outbox: O,
    deliver: Deliver<O>,
    options?: HandlerOptions,
  ): Worker<Names | O['name']>
  /** Registers lists of handlers created with `defineHandlers()`. Call it before `start`. */
  use(...handlers: readonly Handlers<string>[]): this
  /**
   * Starts claiming jobs in the background. Resolves when the worker has published its kinds, or if
   * that fails or takes three seconds; the worker then keeps trying. A second call has no effect.
   * Rejects with `NotMigratedError` if its kinds declare limits that the role may not store.
   */
  start(): Promise<void>
  /**
   * Stops claiming jobs, and waits up to `grace` for running handlers. The default is the worker's
   * `grace` option (25 seconds).
   *
   * Then the signals of unfinished jobs abort with `ShutdownError`, unless `abort: 'at-stop'` did
   * that earlier. For one more second a pause or checkpoint counts, but no result. The other jobs are
   * handed to other workers, which does not count as a failure. A second call ends the grace period.
   */
  stop(options?: { grace?: DurationInput | undefined }): Promise<void>
  /**
   * Runs the worker until `signal` aborts: calls `start`, then `stop`. Resolves when the running
   * jobs have ended. Stops and rejects if the client loses the lock of its embedded directory.
   *
   * With `until: 'idle'`, it fires the schedules that are due, and also stops when no job that it
   * could run is due. In that mode it rejects if the database keeps failing.
   *
   * @example
   * ```ts
   * await mill.worker().use(handlers).run({ until: 'idle' })
   * await mill.close() // its connections would keep the process alive
   * ```
   */
  run(options?: { signal?: AbortSignal | undefined; until?: 'idle' | undefined }): Promise<void>
  /**
   * Changes `concurrency` or `queues` with immediate effect. Running jobs continue, even if they
   * exceed a lower limit or their queue was removed. Throws the same errors as `mill.worker()`.
   *
   * @example
   * ```ts
   * worker.set({ concurrency: 2, queues: ['mail'] })
   * ```
   */
  set(changes: WorkerChanges): void
  /**
   * Stops this worker from starting jobs, without aborting those that are running. Resolves when no
   * run is left, or when you call `resume`.
   *
   * A handler may await it: the call does not wait for the runs that do so. A paused worker still
   * fires schedules and does maintenance.
   */
  pause(): Promise<void>
  /** Resumes claiming jobs after `pause`. */
  resume(): void
}

type RunOptions = Parameters<Worker['run']>[0]

export interface WorkerParts {
  readonly id: string
  readonly context: () => WorkerContext
  readonly options: WorkerOptions
  readonly onStopped: () => void
}

/** For a fleet's worker, which has no client of its own. */
interface CustomParts extends Omit<WorkerParts, 'context'> {
  readonly start: (setup: WorkerSetup, isOneOff: boolean) => StartedWorker
  readonly warn: Warn
  readonly origin: Origin
}

export function createWorker(parts: WorkerParts | CustomParts): Worker {
  return new JobWorker(parts)
}

export class JobWorker implements Worker<string> {
  readonly id: string
  readonly #parts: WorkerParts | CustomParts
  readonly #warned = new Set<string>()
  readonly #stopCalled = new AbortController()
  #options: CheckedWorkerOptions
  #isPaused = false
  #kinds: ReadonlyMap<string, HandledKind> = new Map()
  #runningWorker: StartedWorker | undefined
  /** Set when the start is logged. */
  #origin: Origin | undefined
  #failures: readonly AbortSignal[] = []
  #stopping: Promise<void> | undefined
  #resolveEnd: () => void = () => undefined
  readonly #end: Promise<void>

  constructor(parts: WorkerParts | CustomParts) {
    this.id = parts.id
    this.#parts = parts
    this.#options = checkWorkerOptions(parts.options)
    this.#end = new Promise((resolve) => {
      this.#resolveEnd = resolve
    })
  }

  /** Lets a fleet start a new worker of a member, which still stops when its client closes. */
  static startWith(worker: Worker, start: () => StartedWorker): Promise<void> {
    if (!(#stopping in worker) || worker.#stopping !== undefined) throw new ClosedError()
    worker.#runningWorker = runDetached(start)
    return worker.#published()
  }

  /** The runs of a worker that belongs to a client. */
  static activeRuns(worker: Worker): ReturnType<WorkerActivity['active']> {
    const control: (WorkerControl & Partial<WorkerActivity>) | undefined = #runningWorker in worker
      ? worker.#runningWorker?.control
      : undefined
    return control?.active?.() ?? []
  }

  get running(): readonly JobAtWork[] {
    return this.#runningWorker?.running ?? []
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  handle(kind: JobKind, handler: unknown, options?: HandlerOptions): this {
    this.#add(handledKind(kind, handler, options))
    return this
  }

  handleMany(kind: JobKind, handler: unknown, options: BatchOptions): this {
    this.#add(batchedKind(kind, handler, options))
    return this
  }

  deliver(outbox: OutboxDefinition, deliver: unknown, options?: HandlerOptions): this {
    this.#add(deliveredKind(outbox, deliver, options))
    return this
  }

  use(...handlers: readonly Handlers<string>[]): this {
    for (const each of handlers) {
      for (const handled of handledKindsOf(each).values()) this.#add(handled)
    }
    return this
  }

  start(): Promise<void> {
    return this.#start({ isOneOff: false })
  }

  async #start({ isOneOff }: { readonly isOneOff: boolean }): Promise<void> {
    if (this.#stopping !== undefined) return rejectClosed('this worker')
    if (this.#kinds.size === 0) {
      throw new InvalidOptionError(
        'handlers',
        'none',
        'add one with handle() or use() before start()',
      )
    }
    if (this.#runningWorker !== undefined) return this.#runningWorker.published()
    const parts = this.#parts
    this.#warnOfOptions()
    if (!('start' in parts)) this.#failures = failureSignalsOf(parts.context().executor.engine)
    const setup = { ...setupOf(this.#options, this.#kinds), isPaused: this.#isPaused }
    this.#runningWorker =
      'start' in parts
        ? runDetached(parts.start, setup, isOneOff)
        : runDetached(startWorker, this.id, setup, { ...parts.context(), isOneOff })
    this.#origin = 'origin' in parts ? parts.origin : parts.context().executor.origin
    this.#log('a worker has started', {
      kinds: [...this.#kinds.keys()],
      concurrency: setup.concurrency,
    })
    if (this.#failures.length > 0) this.#stopOnFailure().catch(() => {})
    await this.#published()
  }

  #log(message: string, facts?: object): void {
    const origin = this.#origin
    if (origin !== undefined)
      notice({ origin, level: 'info', message, facts: { worker: this.id, ...facts } })
  }

  async #stopOnFailure(): Promise<void> {
    await untilAborted(this.#end, this.#failures)
    // No outcome can be recorded any more, so there is no grace period.
    await (this.#stopping ?? this.stop({ grace: 0 }))
  }

  async #published(): Promise<void> {
    try {
      await this.#runningWorker?.published()
    } catch (error) {
      await this[Symbol.asyncDispose]()
      throw error
    }
  }

  set(changes: WorkerChanges): void {
    const before = this.#options
    const after = withChanges(before, changes)
    this.#options = after
    const control = this.#control
    if (control === undefined) return
    if (queuesText(after) !== queuesText(before)) {
      const { queues, served, queueCaps } = setupOf(after, this.#kinds)
      runDetached(control.setQueues, { queues, served, queueCaps })
      this.#warnOfOptions()
    }
    if (after.concurrency !== before.concurrency)
      runDetached(control.setConcurrency, after.concurrency)
  }

  pause(): Promise<void> {
    this.#setPaused(true)
    // Not awaited here: the promise has to see who awaits it.
    return this.#runningWorker?.control.untilDrained() ?? Promise.resolve()
  }

  resume(): void {
    this.#setPaused(false)
  }

  stop(options: { grace?: DurationInput | undefined } = {}): Promise<void> {
    rejectTimeAsOptions('stop()', options, ['grace'])
    const { grace } = options
    const graceMs =
      grace === undefined ? this.#options.graceMs : checkDuration('grace', grace, { zero: true })
    this.#stopCalled.abort()
    if (this.#stopping === undefined) this.#stopping = pendingShutdowns.track(this.#stop(graceMs))
    else this.#runningWorker?.stopNow()
    return this.#stopping
  }

  async run(options: RunOptions = {}): Promise<void> {
    rejectTimeAsOptions('run()', options, ['signal', 'until'])
    const { signal, until } = options
    if (until !== undefined && until !== 'idle')
      throw new InvalidOptionError('until', until, "pass 'idle', or leave it out")
    if (signal?.aborted === true) {
      await pauseBriefly()
      return this.stop()
    }
    const stop = (): void => {
      // Awaited below.
      void this.stop()
    }
    signal?.addEventListener('abort', stop, { once: true })
    try {
      await this.#start({ isOneOff: until === 'idle' })
      if (until === 'idle') await this.#stopWhenIdle()
      await this.#stopOnFailure()
      for (const failure of this.#failures) failure.throwIfAborted()
    } finally {
      signal?.removeEventListener('abort', stop)
    }
  }

  /**
   * Waits for a `stop` in progress and does not end its grace period: a process that ends often
   * does both.
   */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#stopping ?? this.stop()
  }

  /** Undefined before the start and from the stop on. */
  get #control(): StartedWorker['control'] | undefined {
    return this.#stopCalled.signal.aborted ? undefined : this.#runningWorker?.control
  }

  #setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return
    this.#isPaused = isPaused
    const control = this.#control
    if (control !== undefined) runDetached(control.setPaused, isPaused)
  }

  #warnOfOptions(): void {
    const parts = this.#parts
    const warn = 'warn' in parts ? parts.warn : createWarn(parts.context().executor)
    for (const text of ineffectiveOptions(this.#options, this.#kinds)) {
      if (!this.#warned.has(text)) warn(text, { code: 'ineffective-option', worker: this.id })
      this.#warned.add(text)
    }
  }

  async #stopWhenIdle(): Promise<void> {
    const control = this.#control
    if (control === undefined) return
    try {
      // A statement of the check may hang, and must not delay a stop.
      await Promise.race([runDetached(control.untilIdle, this.#stopCalled.signal), this.#end])
    } finally {
      await this[Symbol.asyncDispose]()
    }
  }

  async #stop(graceMs: number): Promise<void> {
    try {
      const stopped = this.#runningWorker?.stop(graceMs)
      const { running } = this
      if (running.length > 0) {
        const kinds = [...new Set(running.map(({ kind }) => kind))]
        this.#log('a worker waits for its running jobs', { jobs: running.length, kinds, graceMs })
      }
      await stopped
      this.#log('a worker has stopped')
    } finally {
      this.#parts.onStopped()
      this.#resolveEnd()
    }
  }

  #add(handled: HandledKind): void {
    if (this.#runningWorker !== undefined) {
      throw new InvalidOptionError(
        'handler',
        handled.kind.name,
        'the worker has started. Add handlers before start()',
      )
    }
    const composed = withMiddleware(handled, this.#options.middleware)
    this.#kinds = withHandler(this.#kinds, composed)
  }
}

function queuesText({ queues, queueCaps }: CheckedWorkerOptions): string {
  return JSON.stringify([queues, [...queueCaps]])
}
