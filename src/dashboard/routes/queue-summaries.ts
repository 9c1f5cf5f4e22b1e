import { traitsOf } from '../../core/finding-rules.ts'
import type { ReportedJobs } from '../../core/finding-rules.ts'
import type { Finding, Rates, Stats } from '../../index.ts'
import type { DrainTime } from '../../metrics/drain-times.ts'
import { joinActivity } from '../../metrics/kind-activity.ts'
import type { KindActivity } from '../../metrics/kind-activity.ts'
import { createTrendReader } from '../../metrics/trends.ts'
import type { QueueSummaryResponse } from '../api-types/overview.ts'

interface Sources {
  readonly stats: Stats
  readonly rates: Rates
  readonly findings: readonly Finding[]
  readonly drainTimes: ReadonlyMap<string, DrainTime>
}

const MAX_UNUSUAL_KINDS = 3

export function toQueueSummaries({
  stats,
  rates,
  findings,
  drainTimes,
}: Sources): readonly QueueSummaryResponse[] {
  const trendsOf = createTrendReader(rates)
  const queues = Map.groupBy(joinActivity(stats, rates), (each) => each.stats.queue)
  const byLevel = findings.toSorted((one, other) => rankOf(one) - rankOf(other))
  return [...queues].map(([queue, kinds]) => {
    const caused = byLevel.find((each) => isCausedBy(each, kinds))
    const { rule, level } = caused ?? byLevel.find((each) => isAbout(each, queue, kinds)) ?? {}
    const drainTime = drainTimes.get(queue)
    return {
      queue,
      ...trendsOf(kinds),
      unusualKinds: kinds
        .map((each) => ({ kind: each.stats.kind, ...trendsOf([each]) }))
        .filter(({ arrivals, runMs }) => arrivals?.isUnusual === true || runMs.isUnusual)
        .slice(0, MAX_UNUSUAL_KINDS),
      ...(rule !== undefined &&
        level !== undefined && { finding: { rule, level, isCause: caused !== undefined } }),
      ...(drainTime !== undefined && { drainTime }),
    }
  })
}

function rankOf({ level }: Finding): number {
  return level === 'error' ? 0 : 1
}

function hasJobs({ stats, rates }: KindActivity, jobs: ReportedJobs): boolean {
  if (jobs === 'failed') return rates?.failed.some((runs) => runs > 0) === true
  return (jobs === 'running' ? stats.running : stats[jobs].value) > 0
}

function isCausedBy({ cause }: Finding, kinds: readonly KindActivity[]): boolean {
  return kinds.some(({ stats }) => stats.kind === cause?.kind && stats.running > 0)
}

function isAbout(finding: Finding, queue: string, kinds: readonly KindActivity[]): boolean {
  const { subject, kind = subject } = finding
  const traits = traitsOf(finding)
  if (traits?.subject === 'queue') return subject === queue
  return kinds.some(
    (each) =>
      each.stats.kind === kind && traits?.jobs?.some((jobs) => hasJobs(each, jobs)) === true,
  )
}
