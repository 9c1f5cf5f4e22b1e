import type { Clock } from '../../../core/time/clock.ts'
import type { ActiveRun } from '../execution/active-run.ts'
import type { RunningSet } from './running-set.ts'

/**
 * Notices a stall: a blocked event loop, or a suspended process. No lease is renewed meanwhile, so other
 * workers consider this one dead. While handlers run, a timer measures how late it fires.
 */
export interface StallMonitor {
  /** To be called before the handler, which may block at once. */
  started(): void
  ended(run: ActiveRun, now: number): void
  /** Does the work of the timer now. */
  check(): void
  stop(): void
}

export interface StallMonitorOptions {
  readonly clock: Clock
  readonly active: Pick<RunningSet, 'all' | 'size'>
  /** Called if a stall took a third of the lease of one of these runs. */
  readonly onStall: (durationMs: number, runs: readonly ActiveRun[]) => void
  /** Called ten times a second while handlers run. */
  readonly onCheck?: () => void
}

// The length of a stall is underestimated by up to this much.
const CHECK_INTERVAL_MS = 100

export function createStallMonitor(options: StallMonitorOptions): StallMonitor {
  const { clock, active, onStall, onCheck } = options
  let cancelTimer: (() => void) | undefined
  // When the timer is due. `now` is on the clock that runs use, `elapsed` is immune to clock changes.
  let due = { now: 0, elapsed: 0 }
  // A handler that blocks often returns before the timer can fire.
  let endedLate: ActiveRun[] = []

  function schedule(): void {
    due = { now: clock.now() + CHECK_INTERVAL_MS, elapsed: clock.elapsed() + CHECK_INTERVAL_MS }
    cancelTimer = clock.after(CHECK_INTERVAL_MS, check)
  }

  function stop(): void {
    if (cancelTimer === undefined) return
    cancelTimer()
    cancelTimer = undefined
    const lateMs = Math.round(clock.elapsed() - due.elapsed)
    const ended = endedLate
    endedLate = []
    if (lateMs < CHECK_INTERVAL_MS) return
    // Runs that started after the stall have nothing to do with it.
    const latestStart = clock.now() - CHECK_INTERVAL_MS / 2
    const runs = [...ended, ...active.all()].filter(({ startedAt }) => startedAt < latestStart)
    if (runs.some(({ leaseMs }) => lateMs + CHECK_INTERVAL_MS >= leaseMs / 3)) onStall(lateMs, runs)
  }

  function check(): void {
    if (cancelTimer === undefined) return
    stop()
    onCheck?.()
    if (active.size > 0) schedule()
  }

  return {
    started() {
      if (cancelTimer === undefined) schedule()
    },
    ended(run, now) {
      if (now > due.now) endedLate.push(run)
    },
    check,
    stop,
  }
}
