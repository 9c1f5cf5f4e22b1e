import type { Clock } from './clock.ts'

/** The time budget of a loop whose steps take about the same time each. */
export interface TimeBudget {
  /** Called after each step: whether the budget is used up, or would be after one more step. */
  isOver(): boolean
}

export function createTimeBudget(clock: Clock, budgetMs: number): TimeBudget {
  let stepStart = clock.elapsed()
  const end = stepStart + budgetMs
  return {
    isOver() {
      const now = clock.elapsed()
      const took = now - stepStart
      stepStart = now
      return now >= end || now + took > end
    },
  }
}
