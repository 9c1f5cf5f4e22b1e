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

const QUEUE_RULES = new Set([
  'no-worker',
  'waits-too-long',
  'blocked-too-long',
  'always-rate-limited',
  'backlog-grows',
  'provider-down',
  'workers-full',
  'pause-forgotten',
])

/** The rules about a kind. A kind may be in several queues, so each tests for the jobs that it reports. */
const KIND_RULES: Readonly<Record<string, (kind: KindActivity) => boolean>> = {
  'runs-fail': hasFailedRuns,
  'keeps-failing': (kind) => hasFailedRuns(kind) || kind.stats.retrying.value > 0,
  'runs-refused': ({ stats }) => stats.retrying.value > 0,
  'patch-missing': hasFailedRuns,
  'jobs-died': ({ stats }) => stats.dead.value > 0,
  'keys-halted': ({ stats }) => stats.dead.value > 0,
  'schedule-failed': ({ stats }) => stats.dead.value > 0,
  'schedule-blocked': ({ stats }) => stats.running > 0,
  'run-too-long': ({ stats }) => stats.running > 0,
  'workflow-stuck': ({ stats }) => stats.suspended.value > 0,
}

function hasFailedRuns({ rates }: KindActivity): boolean {
  return rates?.failed.some((runs) => runs > 0) === true
}

function isCausedBy({ cause }: Finding, kinds: readonly KindActivity[]): boolean {
  return kinds.some(({ stats }) => stats.kind === cause?.kind && stats.running > 0)
}

function isAbout(
  { rule = '', subject, kind = subject ?? '' }: Finding,
  queue: string,
  kinds: readonly KindActivity[],
): boolean {
  if (QUEUE_RULES.has(rule)) return subject === queue
  return kinds.some((each) => each.stats.kind === kind && KIND_RULES[rule]?.(each) === true)
}
