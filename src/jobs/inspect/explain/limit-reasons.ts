import type { ReachedLimit } from '../../../core/contracts/explain-reasons.ts'
import { groupOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { dateFrom } from '../../../core/time/instant-text.ts'
import { countedRateFrom } from '../../define/limits.ts'
import type { StoredRate } from '../../define/limits.ts'

interface Capacity {
  readonly queue: StoredQueue
  readonly running: number
  readonly concurrency: number | null
  readonly untilToken: number | null
  readonly heldUntil: number | null
  readonly rate: StoredRate | null
  readonly heldBy: readonly string[] | null
}

export type LimitReason = { readonly limit: ReachedLimit } & (
  | { readonly code: 'not-due'; readonly dueAt: Date; readonly because: 'paused' }
  | { readonly code: 'queue-at-cap'; readonly running: number; readonly cap: number }
)

/** The limits of a job's queue and group that are reached: holds, then concurrency, then rates. */
export function limitReasons(capacity: string | null, now: number): readonly LimitReason[] {
  const all: readonly Capacity[] = JSON.parse(capacity ?? '[]')
  return [
    ...all.flatMap((each) =>
      each.heldUntil === null ? [] : waitUntil(each.heldUntil, reachedLimit('hold', each)),
    ),
    ...all.flatMap(atConcurrency),
    ...all.flatMap((each) =>
      each.untilToken === null || each.untilToken <= 0
        ? []
        : waitUntil(now + each.untilToken, reachedLimit('rate', each)),
    ),
  ]
}

function waitUntil(time: number, limit: ReachedLimit): LimitReason {
  return { code: 'not-due', dueAt: dateFrom(time), because: 'paused', limit }
}

function atConcurrency(capacity: Capacity): readonly LimitReason[] {
  const { running, concurrency: cap } = capacity
  if (cap === null || running < cap) return []
  return [{ code: 'queue-at-cap', running, cap, limit: reachedLimit('concurrency', capacity) }]
}

function reachedLimit(type: ReachedLimit['type'], { queue, rate, heldBy }: Capacity): ReachedLimit {
  const group = groupOf(queue)
  return {
    type,
    ...(group !== undefined && { group }),
    ...(type === 'rate' && rate?.counts !== undefined && { rate: countedRateFrom(rate) }),
    ...(type === 'concurrency' && heldBy && { heldBy }),
  }
}
