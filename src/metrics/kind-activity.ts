import type { QueueStats, Rates, RateSeries, Stats } from '../index.ts'
import { queueKindKey } from './worker-counts.ts'

/** One kind in one queue. */
export interface KindActivity {
  readonly stats: QueueStats
  /** Undefined: nothing was counted in the period. */
  readonly rates: RateSeries | undefined
}

/** The kinds that have jobs now or had any in the period of `rates`, sorted by queue and kind. */
export function joinActivity(stats: Stats, rates: Rates): readonly KindActivity[] {
  const ratesOf = new Map(rates.kinds.map((each) => [keyOf(each), each]))
  const known = new Set(stats.queues.map(keyOf))
  const idle = rates.kinds.filter((each) => !known.has(keyOf(each))).map(idleKind)
  return [...stats.queues, ...idle]
    .toSorted((one, other) => compare(one.queue, other.queue) || compare(one.kind, other.kind))
    .map((each) => ({ stats: each, rates: ratesOf.get(keyOf(each)) }))
}

type KindName = Pick<QueueStats, 'queue' | 'kind'>

function keyOf({ queue, kind }: KindName): string {
  return queueKindKey(queue, kind)
}

/** Not by locale: names that differ must not be equal, or the kinds of a queue would not be adjacent. */
function compare(one: string, other: string): number {
  return Number(one > other) - Number(one < other)
}

function idleKind({ queue, kind }: KindName): QueueStats {
  const none = { value: 0, exact: true }
  return {
    queue,
    kind,
    due: none,
    scheduled: none,
    retrying: none,
    paused: none,
    suspended: none,
    dead: none,
    running: 0,
    oldestDueAt: null,
    nextRetryAt: null,
    nextScheduledAt: null,
    perMinute: { completed: 0, failed: 0, enqueued: 0 },
  }
}
