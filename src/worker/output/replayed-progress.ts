import type { Clock } from '../../core/time/clock.ts'
import type { Progress } from '../../jobs/job.ts'

interface Options {
  /** The last progress of earlier runs. */
  readonly stored: Progress
  /** How many outcomes they have recorded. */
  readonly outcomes: number
  readonly clock: Clock
  readonly send: (progress: Progress) => void
}

// The handler may never request the remaining outcomes, because its carry or a deploy skips their steps.
const MAX_HOLD_MS = 1_000

/**
 * Keeps a replay from repeating old progress. If a recorded outcome follows a report, an earlier run has passed that
 * point, and the stored progress replaces the report. Any other report is sent, even if it is lower.
 */
export class ReplayedProgress {
  readonly #options: Options
  #current: Progress
  #remaining: number
  #held: Progress | undefined
  #hasReport = false
  #cancelHold: (() => void) | undefined

  constructor(options: Options) {
    this.#options = options
    this.#current = options.stored
    this.#remaining = options.outcomes
  }

  /** A replay does not call the function of a step, so a report `isInStep` is always new. */
  report(progress: Progress, isInStep: boolean): void {
    this.#held = progress
    if (isInStep) this.#current = progress
    if (isInStep || this.#remaining === 0) return this.#release()
    this.#hasReport = true
    this.#cancelHold ??= this.#options.clock.after(MAX_HOLD_MS, () => this.#onHoldEnd())
  }

  onRecordedOutcome(): void {
    if (this.#remaining === 0) return
    this.#remaining -= 1
    // It is sent again, because `jobs.get` reads the progress from the lease of this run.
    if (this.#hasReport) this.#held = this.#current
    this.#hasReport = false
    this.#release()
  }

  /** No recorded outcome follows. */
  end(): void {
    this.#remaining = 0
    this.#release()
  }

  /** The replay may only be slow, so a lower value keeps waiting. */
  #onHoldEnd(): void {
    this.#cancelHold = undefined
    if (this.#held !== undefined && this.#held.done >= this.#current.done) this.#release()
  }

  #release(): void {
    this.#cancelHold?.()
    this.#cancelHold = undefined
    if (this.#held !== undefined) this.#options.send(this.#held)
    this.#held = undefined
  }
}
