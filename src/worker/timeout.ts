import type { Clock } from '../core/time/clock.ts'

/** Receives the progress of one transaction that may have to wait for a connection. */
export interface ConnectionWait {
  connected(): void
  ended(): void
}

/**
 * The timeout of a run or a step. Each wait for a connection of the client extends it. The timer keeps running while
 * another transaction of the run is open, because that one may hang and cause the wait.
 */
export class Timeout {
  readonly ms: number
  readonly #clock: Clock
  readonly #endsAt: number
  #onElapsed: (() => void) | undefined
  #cancelTimer: (() => void) | undefined
  #waitedMs = 0
  #countedUntil = 0
  #waiting = 0
  #open = 0

  constructor(clock: Clock, ms: number, onElapsed: () => void) {
    this.ms = ms
    this.#clock = clock
    this.#endsAt = clock.elapsed() + ms
    this.#onElapsed = onElapsed
    this.#start(ms)
  }

  /** By how much it has been extended so far. */
  get waitedMs(): number {
    return this.#waitedMs + (this.#waiting > 0 ? this.#clock.elapsed() - this.#countedUntil : 0)
  }

  startWait(): ConnectionWait {
    let isConnected = false
    this.#count(1, 0)
    return {
      connected: () => {
        isConnected = true
        this.#count(-1, 1)
      },
      ended: () => (isConnected ? this.#count(0, -1) : this.#count(-1, 0)),
    }
  }

  cancel(): void {
    this.#onElapsed = undefined
    this.#cancelTimer?.()
  }

  #count(waiting: number, open: number): void {
    if (this.#onElapsed === undefined) return
    this.#waitedMs = this.waitedMs
    this.#countedUntil = this.#clock.elapsed()
    this.#waiting += waiting
    this.#open += open
    this.#cancelTimer?.()
    if (this.#waiting === 0 || this.#open > 0)
      this.#start(Math.max(0, this.#endsAt + this.#waitedMs - this.#countedUntil))
  }

  #start(ms: number): void {
    this.#cancelTimer = this.#clock.after(ms, () => {
      const onElapsed = this.#onElapsed
      this.cancel()
      onElapsed?.()
    })
  }
}
