import { runInMicrotask, waitForTick } from '../../core/async/ticks.ts'
import { describeValue } from '../../errors.ts'
import { OutcomePromise } from './outcome-promise.ts'
import type { PendingCall, Recorder } from './recorder.ts'
import type { StepRef } from './step-log.ts'
import type { StepFailure } from './workflow-host.ts'

/** One callback of the event loop, with the microtasks that follow it. */
interface Turn {
  readonly calls: Set<PendingCall>
  /** How many calls the run had made when a race last got an outcome in this turn. */
  racedAt: number
  readonly ended: Promise<void>
}

interface CallFacts {
  /** How many calls the run had made before. */
  readonly index: number
  /** How many outcomes were delivered before. */
  readonly delivered: number
}

interface Rejection {
  readonly error: unknown
  readonly index: number
  /** How many calls the run had made by then. */
  readonly calls: number
  readonly isOfWait?: boolean
}

interface Listeners {
  readonly onFailure: (failure: StepFailure) => void
  /** Nothing shows whether this call was forgotten, or has lost a race. May throw. */
  readonly onAmbiguous: (call: PendingCall) => void
}

/** The state of a run whose handler has returned before its forgotten calls. */
interface Finishing {
  /** The forgotten calls and all later ones, until they settle. */
  readonly required: Set<PendingCall>
  /** Calls that may have lost a race, each with its outcome if that has arrived. Their branches must not continue. */
  readonly withheld: Map<PendingCall, (() => void) | undefined>
  /** How many other methods of `run` are in progress, such as a checkpoint between two steps. */
  holds: number
  onProgress: () => void
}

/**
 * The calls of workflow methods whose outcomes the handler has not received.
 *
 * A step or child call that is open when the handler returns has either lost a race or was forgotten, as in
 * `items.forEach(async …)`. The promises of async functions cannot be observed, so it counts as forgotten only if no
 * race can have passed it: its promise was never used, or the handler awaited nothing between the call and its return.
 * Every replay delivers outcomes in turns of their own, and therefore finds the same calls (ADR 27).
 */
export class PendingCalls {
  /** The handler has returned before some of its steps or calls. */
  hadForgotten = false
  readonly #recorder: Recorder
  readonly #listeners: Listeners
  readonly #open = new Map<PendingCall, CallFacts>()
  readonly #rejected = new Map<OutcomePromise<unknown>, Rejection>()
  /** The calls that are at most one microtask old. A race needs at least two to let the handler return. */
  readonly #latest = new Set<PendingCall>()
  #count = 0
  #turn: Turn | undefined
  #finishing: Finishing | undefined

  constructor(recorder: Recorder, listeners: Listeners) {
    this.#recorder = recorder
    this.#listeners = listeners
  }

  get isAnyAwaited(): boolean {
    return isAnyAwaited(this.#open.keys())
  }

  /** Whether the handler has returned, and its forgotten calls have not ended. */
  get isFinishing(): boolean {
    return this.#finishing !== undefined
  }

  isOpen(call: PendingCall): boolean {
    return this.#open.has(call)
  }

  add<R extends StepRef>(request: R): R & PendingCall {
    let settle!: Pick<PendingCall, 'resolve' | 'reject'>
    const promise = new OutcomePromise<unknown>((resolve, reject) => {
      settle = { resolve, reject }
    })
    promise.onReported = () => (this.#currentTurn().racedAt = this.#count)
    const index = this.#count
    this.#count += 1
    const call: R & PendingCall = {
      ...request,
      isAfterLog: this.#recorder.position === 'after-log',
      promise,
      resolve: (value: unknown) => this.#settle(call, () => settle.resolve(value)),
      reject: (error: unknown) =>
        this.#settle(call, () => {
          // Nothing awaits a forgotten branch, so the rejection could end the process.
          if (this.isFinishing && promise.isAwaited) {
            const note = `at the step ${describeValue(call.name)}, which was not awaited`
            return this.#listeners.onFailure({ type: 'failed', error, note })
          }
          this.#rejected.set(promise, { error, index, calls: this.#count, isOfWait: isWait(call) })
          promise.ignoreRejection()
          settle.reject(error)
        }),
    }
    this.#open.set(call, { index, delivered: this.#recorder.queue.delivered })
    this.#latest.add(call)
    runInMicrotask(() => runInMicrotask(() => this.#latest.delete(call)))
    this.#currentTurn().calls.add(call)
    this.#finishing?.required.add(call)
    return call
  }

  /** What a method returns for a call that it rejects at once. The handler may await it later, or be abandoned before. */
  rejection(error: unknown): Promise<never> {
    const promise = new OutcomePromise<never>((_resolve, reject) => reject(error))
    promise.ignoreRejection()
    this.#rejected.set(promise, { error, index: this.#count, calls: this.#count })
    return promise
  }

  /** To be called when the handler uses the promise of a call. A forgotten branch may need an earlier one. */
  onAwaited(call: PendingCall): void {
    if (this.#finishing === undefined || !this.#open.has(call)) return
    this.#finishing.required.add(call)
    this.#release(this.#finishing, call)
  }

  /** A forgotten branch may continue after this work. */
  hold(work: Promise<unknown>): void {
    const finishing = this.#finishing
    if (finishing === undefined) return
    finishing.holds += 1
    void Promise.allSettled([work]).then(() => {
      finishing.holds -= 1
      finishing.onProgress()
    })
  }

  /**
   * To be called in the first microtask after the handler returns. Resolves when the forgotten calls have ended, with those that
   * follow from them, and never if the run is suspended or fails meanwhile. Rejects with the error of a call that has
   * failed unnoticed. Returns an open call that may have been forgotten too, but looks like the loser of a race.
   */
  async finish(): Promise<PendingCall | undefined> {
    const turn = this.#currentTurn()
    const { delivered } = this.#recorder.queue
    // A wait does not count: `Promise.race([work(), deadline()])` leaves one if there is no work.
    const hasNoAwait = [...this.#latest].some((call) => !isWait(call))
    await turn.ended
    const open = [...this.#open]
    // A handler that catches an error skips the `await` of other calls that it had started.
    const skipped = [...this.#rejected].reduce(
      (max, [promise, { calls }]) => (promise.isUsed ? Math.max(max, calls) : max),
      0,
    )
    const candidates = new Set<PendingCall>()
    for (const [call, { index }] of open) {
      const { isUsed, isCombined } = call.promise
      if (isUsed ? hasNoAwait && turn.calls.has(call) : index >= skipped) candidates.add(call)
      else if (
        isUsed &&
        turn.calls.has(call) &&
        !isWait(call) &&
        !isCombined &&
        index >= turn.racedAt
      )
        this.#listeners.onAmbiguous(call)
    }
    const forgotten = [...candidates].filter((call) => !isWait(call))
    const earlier = open.map(([call]) => call).filter((call) => !candidates.has(call))
    if (forgotten.length > 0) await this.#awaitForgotten(forgotten, earlier)
    for (const [promise, { error, index, isOfWait }] of this.#rejected)
      if (!promise.isUsed && isOfWait !== true && index >= skipped) throw error
    return open.find(
      ([call, facts]) =>
        this.#open.has(call) &&
        (call.promise.isUsed
          ? facts.delivered === delivered &&
            call.promise.isAwaited &&
            !(isWait(call) && call.promise.hasCallbacks)
          : !isWait(call)),
    )?.[0]
  }

  async #awaitForgotten(
    forgotten: readonly PendingCall[],
    earlier: readonly PendingCall[],
  ): Promise<void> {
    this.hadForgotten = true
    const finishing: Finishing = {
      required: new Set(forgotten),
      withheld: new Map(earlier.map((call) => [call, undefined])),
      holds: 0,
      onProgress: () => undefined,
    }
    this.#finishing = finishing
    for (let added: Iterable<PendingCall> = forgotten; ;) {
      // Only a promise that is used is retried, or suspends the run.
      for (const call of added)
        if (!isWait(call) && !call.promise.isUsed) void call.promise.catch(() => undefined)
      const isDone = finishing.holds === 0 && !isAnyAwaited(finishing.required)
      // The queue is closed if the run was suspended, or has failed.
      if (isDone && !this.#recorder.queue.isClosed) break
      const turn = await new Promise<Turn>((resolve) => {
        finishing.onProgress = () => resolve(this.#currentTurn())
      })
      await turn.ended
      added = turn.calls
    }
    this.#finishing = undefined
    // Middleware may be waiting for a step of its own.
    for (const call of earlier) this.#release(finishing, call)
  }

  #settle(call: PendingCall, settle: () => void): void {
    const finishing = this.#finishing
    if (finishing?.withheld.has(call) === true) return void finishing.withheld.set(call, settle)
    this.#open.delete(call)
    settle()
    finishing?.required.delete(call)
    finishing?.onProgress()
  }

  #release({ withheld }: Finishing, call: PendingCall): void {
    const settle = withheld.get(call)
    withheld.delete(call)
    if (settle !== undefined) this.#recorder.queue.reserve(0)(() => this.#settle(call, settle))
  }

  #currentTurn(): Turn {
    // A tick that a microtask has queued runs after all other microtasks, and before any timer or I/O.
    return (this.#turn ??= {
      calls: new Set(),
      racedAt: 0,
      ended: Promise.resolve()
        .then(waitForTick)
        .then(() => (this.#turn = undefined)),
    })
  }
}

function isWait({ type }: StepRef): boolean {
  return type === 'sleep' || type === 'signal'
}

function isAnyAwaited(calls: Iterable<PendingCall>): boolean {
  for (const { promise } of calls) if (promise.isAwaited) return true
  return false
}
