import type { Clock } from '../../core/time/clock.ts'
import type { Warn } from '../../core/warn.ts'
import type { SkippedTime } from './fire.ts'
import { MAX_LATENESS_MS } from './plan-fire.ts'

/** Counts the times that `catchUp: 'skip'` drops although this worker was running, and warns for each kind. */
export interface SkippedTimes {
  /** Earlier times were missed in an outage, which is the purpose of the option. */
  start(): void
  add(time: SkippedTime): void
  /** While the loop is `busy`, the warning waits, so that it counts all schedules of one time. */
  report(loop: 'busy' | 'idle' | 'ended'): void
}

const MAX_DELAY_MS = 60_000
const WARNING_INTERVAL_MS = 600_000

export function createSkippedTimes(clock: Clock, warnOnce: Warn | undefined): SkippedTimes {
  const unreported = new Map<string, { schedule: string; count: number; since: number }>()
  const warnedAt = new Map<string, number>()
  let startedAt = Infinity
  let warnings = 0

  return {
    start() {
      startedAt = clock.now()
    },
    add({ kind, schedule, at }) {
      if (at < startedAt) return
      const entry = unreported.get(kind) ?? { schedule, count: 0, since: clock.elapsed() }
      unreported.set(kind, { ...entry, count: entry.count + 1 })
    },
    report(loop) {
      for (const [kind, { schedule, count, since }] of unreported) {
        const now = clock.elapsed()
        const isRecent = now - (warnedAt.get(kind) ?? -Infinity) < WARNING_INTERVAL_MS
        if (loop === 'busy' && now - since < MAX_DELAY_MS) continue
        if (loop !== 'ended' && isRecent) continue
        unreported.delete(kind)
        warnedAt.set(kind, now)
        warnings += 1
        const times = count === 1 ? '1 time' : `${count} times, starting with one`
        warnOnce?.(
          `catchUp: 'skip' dropped ${times} of schedule ${JSON.stringify(schedule)}. This worker was running, but more than ${MAX_LATENESS_MS / 1_000} seconds late, for example because of load or an open transaction. Remove catchUp, so that a late time gets its job. If a late job does harm, keep the option and allow this warning.`,
          { code: 'schedule-time-skipped', kind, schedule, count },
          String(warnings),
        )
      }
    },
  }
}
