import { Average } from './average.ts'

// The averages cover roughly this many recent runs.
const AVERAGE_WINDOW = 64
// The clock counts whole milliseconds, so the duration of a short run is mostly 0.
const MIN_RUN_MS = 0.02

/**
 * How often runs end in a number of slots. It measures the time between two ends, not the duration
 * of runs: a few long runs then say nothing about the short ones that run concurrently.
 */
export class RunRate {
  #slots = 0
  #interval = new Average(AVERAGE_WINDOW)
  // How many handlers run at once. With handlers that block the event loop it is one, however many slots there are.
  readonly #concurrent = new Average(AVERAGE_WINDOW)
  #running = 0
  // The last end, or the start of a run when none was running.
  #since = 0

  constructor(slots: number) {
    this.resize(slots)
  }

  /** What was measured with another number of slots says nothing. */
  resize(slots: number): void {
    this.#slots = slots
    this.#interval = new Average(Math.max(AVERAGE_WINDOW, 4 * slots))
  }

  get running(): number {
    return this.#running
  }

  started(now: number): void {
    if (this.#running === 0) this.#since = now
    this.#running += 1
  }

  ended(now: number): void {
    this.#concurrent.add(this.#running)
    this.#interval.add(Math.max(0, now - this.#since))
    this.#running -= 1
    this.#since = now
  }

  /** How many runs will end within `ms`. 0 until as many have ended as there are slots. */
  endsWithin(ms: number, now: number): number {
    if (this.#interval.count < this.#slots) return 0
    // If no run has ended for a while, all current ones are longer than the earlier ones.
    const silence = this.#running === 0 ? 0 : now - this.#since
    const interval = Math.max(silence, MIN_RUN_MS) / this.#concurrent.value
    return Math.floor(ms / Math.max(this.#interval.value, interval))
  }
}
