import { sum } from '../../core/numbers.ts'
import type { QueueStats, Rates, Stats } from '../../index.ts'
import { createWorkerCounter, queueKindKey } from '../../metrics/worker-counts.ts'
import type { KindResponse, StatsResponse } from '../api-types/overview.ts'
import type { StatsCache } from '../stats-cache.ts'
import { timeOrNull } from './job-response.ts'

type KindRates = Rates['kinds'][number]

/** Statistics for each queue and kind: current job counts, and runs of the last hour. */
export async function readKindStats(statsCache: StatsCache): Promise<readonly KindResponse[]> {
  const stats = await statsCache.stats.get()
  const [rates, workers, findings] = await Promise.all([
    statsCache.rates.get(),
    statsCache.workers.get(),
    statsCache.attention.get(),
  ])
  const failing = new Set(
    findings.flatMap(({ rule, subject }) => (rule === 'runs-fail' ? [subject] : [])),
  )
  const countWorkers = createWorkerCounter(workers, stats)
  const ratesOf = new Map(rates.kinds.map((each) => [queueKindKey(each.queue, each.kind), each]))
  const known = new Set(stats.queues.map((each) => queueKindKey(each.queue, each.kind)))
  // A kind may have run within the hour and have no jobs left that wait or are dead.
  const idle = rates.kinds
    .filter((each) => !known.has(queueKindKey(each.queue, each.kind)))
    .map((each) => idleKind(each))
  const sorted = [...stats.queues, ...idle].toSorted(
    (one, other) => compare(one.queue, other.queue) || compare(one.kind, other.kind),
  )
  return sorted.map((each) => ({
    ...toStatsResponse(each),
    queue: each.queue,
    kind: each.kind,
    workers: countWorkers(each.queue, each.kind),
    ...lastHour(ratesOf.get(queueKindKey(each.queue, each.kind)), failing.has(each.kind)),
  }))
}

/** Not by locale: names that differ must not be equal, or the kinds of a queue would not be adjacent. */
function compare(one: string, other: string): number {
  return Number(one > other) - Number(one < other)
}

export function toStatsResponse(total: Stats['total']): StatsResponse {
  const { due, scheduled, retrying, paused, suspended, running, dead, oldestDueAt, perMinute } =
    total
  const counts = { due, scheduled, retrying, paused, suspended, running, dead, perMinute }
  return { ...counts, oldestDueAt: timeOrNull(oldestDueAt) }
}

function idleKind({ queue, kind }: KindRates): QueueStats {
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

type LastHour = Pick<KindResponse, 'failedShare' | 'failsOften' | 'runMs' | 'waitMs' | 'trend'>

const NOTHING_RAN: LastHour = {
  failedShare: null,
  failsOften: false,
  runMs: null,
  waitMs: null,
  trend: [],
}

function lastHour(rates: KindRates | undefined, isFailing: boolean): LastHour {
  if (rates === undefined) return NOTHING_RAN
  const failed = sum(rates.failed)
  const runs = rates.runs ?? failed + sum(rates.completed)
  const { runMs, waitMs, completed } = rates
  return {
    failedShare: runs === 0 ? null : failed / runs,
    failsOften: isFailing && failed > 0,
    runMs,
    waitMs,
    trend: inPairs(completed),
  }
}

/** 30 buckets of two minutes. */
function inPairs(minutes: readonly number[]): readonly number[] {
  return minutes.flatMap((value, index) =>
    index % 2 === 0 ? value + (minutes[index + 1] ?? 0) : [],
  )
}
