import { describeValue } from '../../errors.ts'
import type { Recorder, Step } from './recorder.ts'
import type { Abandonment } from './workflow-host.ts'

/** A step that waits for its next attempt. */
export interface Backoff {
  readonly step: Step
  readonly until: number
  readonly failures: number
  /** The attempt may be made in the run in which the step failed. */
  readonly isInPlace: boolean
  /** Only if it failed in this run. */
  readonly thrown: { readonly error: unknown } | undefined
  readonly attempt: () => Promise<void>
}

const MAX_IN_RUN_BACKOFF_MS = 60_000
// How long a step that needs a new run waits for other steps that keep starting.
const MAX_OVERDUE_MS = 5_000
// The worker that set the time may have a slightly different clock.
const CLOCK_SKEW_MS = 100
// A Node timer cannot be set for much more than 24 days.
const MAX_SLEEP_MS = 86_400_000

/**
 * The steps of a run that wait for their next attempt. Other branches continue meanwhile. A step that has lost a
 * race is not attempted again, unless the handler awaits it later.
 */
export class Backoffs {
  readonly #recorder: Recorder
  readonly #all = new Set<Backoff>()
  #cancelTimer: (() => void) | undefined
  #isClosed = false

  constructor(recorder: Recorder) {
    this.#recorder = recorder
  }

  get size(): number {
    return this.#all.size
  }

  /** Whether the run keeps its slot for an attempt. */
  get holdsRun(): boolean {
    const { services, deadline } = this.#recorder.host
    const now = services.clock.now()
    // The attempt should have at least as much time as the run has waited for it.
    const latest = now + Math.min(MAX_IN_RUN_BACKOFF_MS, ((deadline ?? Infinity) - now) / 2)
    return this.#active().some(({ isInPlace, until }) => isInPlace && until <= latest)
  }

  get isAwaited(): boolean {
    return [...this.#all].some(({ step }) => step.promise.isAwaited)
  }

  add(backoff: Backoff): void {
    if (this.#isClosed) return
    const { host, queue } = this.#recorder
    this.#all.add(backoff)
    host.stop.onStop = () => queue.nextTurn()
    queue.nextTurn()
  }

  /**
   * Starts the attempts that are due. To be called when the handler has received all outcomes, so that a signal
   * can decide a race first. Returns whether a step needs a new run now.
   */
  review(): boolean {
    const { host, queue } = this.#recorder
    const now = host.services.clock.now()
    const isStopping = (host.stop.reason ?? host.stop.deferredReason) !== undefined
    let next = Number.POSITIVE_INFINITY
    for (const backoff of this.#active()) {
      const { until, isInPlace, thrown } = backoff
      const needsRun = !isInPlace && thrown !== undefined
      const isSkipped = isInPlace && host.services.isTestKit && until - now <= MAX_IN_RUN_BACKOFF_MS
      const dueAt = needsRun
        ? until + MAX_OVERDUE_MS
        : until - (thrown === undefined ? CLOCK_SKEW_MS : 0)
      // In a run that stops, the attempt throws the reason.
      if (!needsRun && (dueAt <= now || isSkipped || isStopping)) {
        this.#all.delete(backoff)
        this.#recorder.track(backoff.step.name, backoff.attempt())
      } else next = Math.min(next, dueAt)
    }
    this.#cancelTimer?.()
    if (next > now && Number.isFinite(next))
      this.#cancelTimer = host.services.clock.after(Math.min(MAX_SLEEP_MS, next - now), () =>
        queue.nextTurn(),
      )
    return next <= now
  }

  /** How the run ends for its backoffs. Undefined: there are none. `waitsUntil`: the end of the next wait. */
  abandonment(waitsUntil: number | null): Abandonment | undefined {
    const active = this.#active()
    const [first] = active
    if (first === undefined) return undefined
    const { policy, failures: before } = this.#recorder.host
    const until = Math.min(waitsUntil ?? Infinity, ...active.map((each) => each.until))
    // The job's count shows the step without `retry` that has failed most. Only the step's own limit ends its attempts.
    const failures = Math.min(
      policy.failures - 1,
      Math.max(before, ...active.map((each) => (each.isInPlace ? 0 : each.failures))),
    )
    const failed = active.find(({ thrown }) => thrown !== undefined)
    if (failed === undefined)
      return {
        type: 'suspended',
        until,
        failures,
        note: `waits to retry the step ${describeValue(first.step.name)}`,
      }
    const note = `at the step ${describeValue(failed.step.name)}`
    return { type: 'failed', error: failed.thrown?.error, note, retry: { failures, at: until } }
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTimer?.()
  }

  #active(): readonly Backoff[] {
    return [...this.#all].filter(({ step }) => !step.promise.hasLost)
  }
}
