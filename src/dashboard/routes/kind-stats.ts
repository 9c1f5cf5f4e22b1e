import { hasRule } from '../../core/finding-rules.ts'
import { sum } from '../../core/numbers.ts'
import type { RateSeries, Stats } from '../../index.ts'
import { joinActivity } from '../../metrics/kind-activity.ts'
import { createWorkerCounter } from '../../metrics/worker-counts.ts'
import type { KindResponse, StatsResponse } from '../api-types/overview.ts'
import type { StatsCache } from '../stats-cache.ts'
import { timeOrNull } from './job-response.ts'

/** Statistics for each queue and kind: current job counts, and runs of the last hour. */
export async function readKindStats(statsCache: StatsCache): Promise<readonly KindResponse[]> {
  const stats = await statsCache.stats.get()
  const [rates, workers, findings] = await Promise.all([
    statsCache.rates.get(),
    statsCache.workers.get(),
    statsCache.attention.get(),
  ])
  const failing = new Set(
    findings.flatMap((each) => (hasRule(each, 'runs-fail') ? [each.subject] : [])),
  )
  const countWorkers = createWorkerCounter(workers, stats)
  return joinActivity(stats, rates).map(({ stats: each, rates: hour }) => ({
    ...toStatsResponse(each),
    queue: each.queue,
    kind: each.kind,
    workers: countWorkers(each.queue, each.kind),
    ...lastHour(hour, failing.has(each.kind)),
  }))
}

export function toStatsResponse(total: Stats['total']): StatsResponse {
  const { due, scheduled, retrying, paused, suspended, running, dead, oldestDueAt, perMinute } =
    total
  const counts = { due, scheduled, retrying, paused, suspended, running, dead, perMinute }
  return { ...counts, oldestDueAt: timeOrNull(oldestDueAt) }
}

type LastHour = Pick<KindResponse, 'failedShare' | 'failsOften' | 'runMs' | 'waitMs' | 'trend'>

const NOTHING_RAN: LastHour = {
  failedShare: null,
  failsOften: false,
  runMs: null,
  waitMs: null,
  trend: [],
}

function lastHour(rates: RateSeries | undefined, isFailing: boolean): LastHour {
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
