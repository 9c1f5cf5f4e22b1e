import type { Clock } from '../../core/time/clock.ts'

/** Call it before a statement that announces work. Call its result afterwards, with the number of jobs. */
export type SelfWake = () => (jobs: number) => void

const HINT_TIMEOUT_MS = 5

/**
 * Wakes a loop for work that its own worker has announced. The hint arrives at about the same time as the response, and
 * each would start a pass. So a single job is left to the hint, unless that is late. `hints` counts those that woke the loop.
 */
export function createSelfWake(
  { clock, isListening }: { readonly clock: Clock; readonly isListening: () => boolean },
  loop: { readonly hints: number; wake(): void },
): SelfWake {
  return () => {
    const before = loop.hints
    return (jobs) => {
      if (jobs === 1 && isListening()) {
        clock.after(HINT_TIMEOUT_MS, () => {
          if (loop.hints === before) loop.wake()
        })
      } else if (jobs > 0) loop.wake()
    }
  }
}
