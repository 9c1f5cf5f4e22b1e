import { rateLimitText } from '../../../core/format/limit-text.ts'
import { groupOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { dateFrom } from '../../../core/time/instant-text.ts'
import { countedRateFrom } from '../../define/limits.ts'
import type { CountedRate, StoredRate } from '../../define/limits.ts'

/** A limit or hold that applies across all workers and keeps a job from starting. */
export interface ReachedLimit {
  /** The type of limit. `hold` means that a run threw `RateLimited`. */
  readonly type: 'concurrency' | 'rate' | 'hold'
  /** In `jobs.explain`: the hold was set because a provider is down. */
  readonly isOutage?: true
  /** The group that the limit applies to. Absent if it applies to the whole queue. */
  readonly group?: string
  /** In `jobs.explain`: the one of `rates` with the longest wait. Its `per` is in milliseconds. */
  readonly rate?: CountedRate
  /** In `jobs.explain`, if the concurrency counts jobs: the IDs of up to ten jobs that hold its slots. */
  readonly heldBy?: readonly string[]
}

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

/** `group "acme"` or `its queue`. */
export function limitSubject({ group }: ReachedLimit): string {
  return group === undefined ? 'its queue' : `group ${JSON.stringify(group)}`
}

export function limitWaitText(limit: ReachedLimit, until: Date, error?: string): string {
  if (limit.isOutage === true)
    return `${limitSubject(limit)} is on hold until ${until.toISOString()}: the provider is down${error === undefined ? '' : ` (${error})`}`
  return limit.type === 'hold'
    ? `${limitSubject(limit)} is on hold until ${until.toISOString()}, after a run threw RateLimited`
    : `${limitSubject(limit)} is at its ${rateLimitText(limit.rate)}: the next job may start at ${until.toISOString()}`
}
