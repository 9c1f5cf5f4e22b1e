import { setImmediate } from 'node:timers'

/**
 * How many runs may start in one tick of the event loop. Normally as many as there are slots, so
 * that renewals and responses get through between ticks. Early in a tick there may be more:
 * short runs that were claimed together then end together, and are settled by one statement.
 */
export interface TickBudget {
  readonly canStart: boolean
  /** To be called for each run that starts, with the time. */
  started(at: number): void
}

export interface TickBudgetOptions {
  readonly concurrency: number
  /** Called at the next tick, when more runs may start. */
  readonly onNextTick: () => void
}

// Once a tick has taken this long, the number of slots is the limit.
const LONG_TICK_MS = 5

export function createTickBudget({ concurrency, onNextTick }: TickBudgetOptions): TickBudget {
  let startCount = 0
  let firstAt = 0
  let lastAt = 0

  function nextTick(): void {
    startCount = 0
    onNextTick()
  }

  return {
    get canStart() {
      return startCount < concurrency || lastAt - firstAt < LONG_TICK_MS
    },
    started(at) {
      if (startCount === 0) {
        firstAt = at
        setImmediate(nextTick)
      }
      startCount += 1
      lastAt = at
    },
  }
}
