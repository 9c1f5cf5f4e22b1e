import type { Cap } from '../claim/caps.ts'
import type { Slots } from '../claim/slots.ts'
import { createWaitingRuns } from './waiting-runs.ts'
import type { WaitingRun, WaitingRuns, WaitingRunsOptions } from './waiting-runs.ts'

interface CappedRun extends WaitingRun {
  readonly kind: string
  readonly queue: string
}

export interface CappedRunsOptions<Run extends CappedRun> extends WaitingRunsOptions<Run> {
  readonly slots: Pick<Slots, 'caps' | 'park'>
  /** False: the job must be put back if it cannot begin at once. */
  readonly mayWait: (run: Run) => boolean
  /** A job has left its slot of the worker to others. */
  readonly onParked: () => void
}

/**
 * The waiting runs of a worker with limits of kinds or queues. If the next run is at such a limit, it is parked
 * in a line of that limit, and the runs behind it go on. `size` leaves out the lines that cannot move.
 */
export function createCappedRuns<Run extends CappedRun>(
  options: CappedRunsOptions<Run>,
): WaitingRuns<Run> {
  const { clock, slots, onLeft } = options
  const main = createWaitingRuns(options)
  if (!slots.caps.exist) return main
  const lines = new Map<Cap, WaitingRuns<Run>>()
  const lineOf = new Map<Run, WaitingRuns<Run>>()

  function park(run: Run, cap: Cap): void {
    const line =
      lines.get(cap) ??
      createWaitingRuns<Run>({
        clock,
        onLeft(left, isLost) {
          unpark(left)
          onLeft(left, isLost)
        },
      })
    lines.set(cap, line)
    lineOf.set(run, line)
    line.hold(run)
    slots.park(1)
    options.onParked()
  }

  function unpark(run: Run): void {
    if (lineOf.delete(run)) slots.park(-1)
  }

  function movingLine(): WaitingRuns<Run> | undefined {
    for (const [cap, line] of lines) {
      if (line.size > 0 && !isFull(cap)) return line
      if (line.size > 0) continue
      // Also ends its timer.
      line.sendBack(() => true)
      lines.delete(cap)
    }
    return undefined
  }

  return {
    hold: main.hold,
    next(now) {
      const run = (movingLine() ?? main).next(now)
      if (run === undefined) return undefined
      unpark(run)
      const full = slots.caps.of(run).find(isFull)
      if (full === undefined) return run
      if (options.mayWait(run)) park(run, full)
      else onLeft(run, false)
      return undefined
    },
    sendBack(matches) {
      for (const line of [main, ...lines.values()]) line.sendBack(matches)
    },
    drop: (run, isLost) => (lineOf.get(run) ?? main).drop(run, isLost),
    get size() {
      return main.size + (movingLine()?.size ?? 0)
    },
  }
}

function isFull({ rate, max }: Cap): boolean {
  return rate.running >= max
}
