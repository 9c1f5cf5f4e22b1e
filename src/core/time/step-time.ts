import type { Clock } from './clock.ts'

/** Bounds the time of a loop whose steps take about the same time each. */
export interface StepTime {
  /** Called after each step: whether the time is over, or would be after one more step. */
  isOver(): boolean
}

export function createStepTime(clock: Clock, withinMs: number): StepTime {
  let begin = clock.elapsed()
  const end = begin + withinMs
  return {
    isOver() {
      const now = clock.elapsed()
      const took = now - begin
      begin = now
      return now >= end || now + took > end
    },
  }
}
