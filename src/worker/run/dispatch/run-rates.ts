import type { Prefetch } from '../../claim/capacity/prefetch.ts'
import type { Slots } from '../../claim/capacity/slots.ts'
import type { ActiveRun } from '../execution/active-run.ts'

/** Reports runs to everything that sizes claims by their speed. A batch reports its own load. */
export interface RunRates {
  started(run: ActiveRun, now: number): void
  ended(run: ActiveRun, now: number): void
}

export function createRunRates(
  { caps, loads }: Pick<Slots, 'caps' | 'loads'>,
  prefetch: Pick<Prefetch, 'rate'>,
): RunRates {
  return {
    started(run, now) {
      for (const { rate } of caps.of(run)) rate.started(now)
      if (run.batchCall !== undefined) return
      prefetch.rate.started(now)
      loads.started(run.queue, now)
    },
    ended(run, now) {
      for (const { rate } of caps.of(run)) rate.ended(now)
      if (run.batchCall !== undefined) return
      prefetch.rate.ended(now)
      loads.ended(run.queue, now, now - run.startedAt)
    },
  }
}
