/**
 * Like `AbortController`, but creates the signal only when a handler reads it: most never do. Only
 * the first reason counts.
 */
export class LazyAbortController {
  /** The reason of an abort that will follow unless the work ends first. */
  deferredReason: Error | undefined
  /** The abort came at the end of the grace period. Work that it may have cut short must not be recorded. */
  isGraceOver = false
  /** Called after `abort` and `abortLater`. Unlike a listener, it does not count as reading the signal. */
  onStop: (() => void) | undefined
  #controller: AbortController | undefined
  #reason: Error | undefined
  readonly #onAbort: ((reason: Error) => void) | undefined

  /** `onAbort` gets every reason, before the listeners of the signal run. */
  constructor(onAbort?: (reason: Error) => void) {
    this.#onAbort = onAbort
  }

  get reason(): Error | undefined {
    return this.#reason
  }

  get isSignalRead(): boolean {
    return this.#controller !== undefined
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#reason !== undefined) this.#controller.abort(this.#reason)
    }
    return this.#controller.signal
  }

  abort(reason: Error): void {
    this.#reason ??= reason
    this.#onAbort?.(reason)
    this.#controller?.abort(this.#reason)
    this.onStop?.()
  }

  throwIfGraceIsOver(): void {
    if (this.isGraceOver && this.#reason !== undefined) throw this.#reason
  }

  abortLater(reason: Error): void {
    this.deferredReason = reason
    this.onStop?.()
  }
}
