import { sum } from '../../core/numbers.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { recentDeaths } from './dead-statements.ts'
import type { DeathsRow } from './dead-statements.ts'
import { failsMostly, failsOften, mayFailOften } from './failure-rate.ts'
import { recentRuns, runPeriods } from './failure-statements.ts'
import type { PeriodRow, RecentRunsRow } from './failure-statements.ts'

/** The runs of a kind, without an outage that has ended. A job that gave up and was handled has not failed, unless most do. */
export interface FailingKind extends RecentRunsRow {
  /** The failures began after this time. */
  readonly startedAt: number
  /** The counts are those since the end of an outage. */
  readonly isAfterOutage: boolean
  /** Most failures are jobs that gave up, so these belong to the incident. */
  readonly givesUp: boolean
}

/** Where the last hour and the last few minutes begin. */
export interface Windows {
  readonly since: number
  readonly recentSince: number
}

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const MAX_INCIDENT_MS = 7 * 24 * HOUR
const MAX_DEATHS = 50_000
const MIN_OUTAGE_RATE = 0.25
// An incident does not reach back over a healthy time this long, in which it would have caused this many more failures.
const MIN_HEALTHY_MS = 5 * MINUTE
const MIN_MISSING_FAILURES = 10

/** The kinds that may fail often, the most failures first. */
export async function readFailingKinds(
  runner: Runner,
  windows: Windows,
): Promise<readonly FailingKind[]> {
  const times = {
    since: instantText(windows.since),
    recent_since: instantText(windows.recentSince),
  }
  const rows = (await runner.run(recentRuns, times)).filter(
    (row) => mayFailOften(row.failed, row.runs) || mayFailOften(row.recent_failed, row.recent_runs),
  )
  if (rows.length === 0) return []
  const kinds = JSON.stringify(rows.map(({ kind }) => kind))
  const minutesSince = instantText(windows.since - (windows.since % HOUR))
  const [periods, deaths] = await Promise.all([
    runner.run(runPeriods, {
      ...times,
      kinds,
      since: instantText(windows.since - MAX_INCIDENT_MS),
      minutes_since: minutesSince,
    }),
    runner.run(recentDeaths, { kinds, since: times.since, max_rows: MAX_DEATHS }),
  ])
  const periodsOf = Map.groupBy(periods, ({ kind }) => kind)
  const deathsOf = Map.groupBy(deaths, ({ kind }) => kind)
  return rows.map((row) => ({
    ...row,
    ...judgeRuns(periodsOf.get(row.kind) ?? [], deathsOf.get(row.kind) ?? [], windows),
  }))
}

type Periods = readonly PeriodRow[]
type Judgement = Omit<FailingKind, 'kind' | 'has_recovered' | 'last_failed_at'>

function judgeRuns(periods: Periods, deaths: readonly DeathsRow[], windows: Windows): Judgement {
  const ofRuns = summarise(
    periods.map((each) => withoutHandled(each, deaths)),
    windows,
  )
  if (total(deaths, 'handled') > 0 && !failsOften(ofRuns.recent_failed, ofRuns.recent_runs)) {
    // A workflow has many runs, so only the last run of each job counts here.
    const ofJobs = summarise(
      periods.map((each) => ({
        ...each,
        runs: each.completed + each.dead,
        failed: each.dead,
        lost: 0,
      })),
      windows,
    )
    const { failed, runs, recent_failed: recent, recent_runs: recentJobs } = ofJobs
    if (recent > 0 && (failsMostly(failed, runs) || failsMostly(recent, recentJobs)))
      return { ...ofJobs, givesUp: ofRuns.failed < failed / 2 }
  }
  const own = deaths.filter(({ at }) => at > ofRuns.startedAt - MINUTE)
  return { ...ofRuns, givesUp: total(own, 'given_up') > ofRuns.failed / 2 }
}

// Counts are written a little after the deaths, so the two do not match exactly. Their shares do.
function withoutHandled(period: PeriodRow, deaths: readonly DeathsRow[]): PeriodRow {
  const near = deaths.filter(({ at }) => at <= period.at && at > period.at - 2 * MINUTE)
  const sample = near.length > 0 ? near : deaths
  const share = total(sample, 'handled') / Math.max(1, total(sample, 'jobs'))
  return { ...period, failed: Math.max(0, period.failed - share * period.dead) }
}

function summarise(all: Periods, { since, recentSince }: Windows): Omit<Judgement, 'givesUp'> {
  const periods = all.filter(({ runs }) => runs > 0)
  const hour = after(periods, since)
  const recent = after(periods, recentSince)
  const outage = lastOutage(hour)
  const end = outage.at(-1)?.at ?? Number.POSITIVE_INFINITY
  const later = after(hour, end)
  const isAfterOutage =
    end <= recentSince && later.length > 0 && rateOf(later) <= rateOf(outage) / 2
  const counted = isAfterOutage ? later : hour
  const rate = Math.max(rateOf(counted), rateOf(recent), isAfterOutage ? 0 : rateOf(outage))
  return {
    runs: total(counted, 'runs'),
    failed: Math.round(total(counted, 'failed')),
    lost: total(counted, 'lost'),
    recent_runs: total(recent, 'runs'),
    recent_failed: Math.round(total(recent, 'failed')),
    recent_lost: total(recent, 'lost'),
    // The minute before may have the first few failures, and counts are written late.
    startedAt: (startOf(periods, rate) ?? since) - MINUTE - 1,
    isAfterOutage,
  }
}

/** The last series of minutes with a high failure rate that would be reported by itself. */
function lastOutage(periods: Periods): Periods {
  const series: PeriodRow[][] = []
  let current: PeriodRow[] = []
  for (const period of periods) {
    const rate = rateOf([period])
    if (rate < MIN_OUTAGE_RATE || rate <= rateOf(current) / 2) current = []
    if (rate < MIN_OUTAGE_RATE) continue
    if (current.length === 0) series.push(current)
    current.push(period)
  }
  return series.findLast((each) => failsOften(total(each, 'failed'), total(each, 'runs'))) ?? []
}

/** The time since which failures exceed half this rate by the most. An hour without runs ends the search too. */
function startOf(periods: Periods, rate: number): number | undefined {
  let start: number | undefined
  let surplus = 0
  for (const { at, failed, runs } of periods.toReversed()) {
    const gap = (start ?? at) - at
    if (
      gap > HOUR + MIN_HEALTHY_MS ||
      (gap > MIN_HEALTHY_MS && surplus < -MIN_MISSING_FAILURES / 2)
    )
      break
    surplus += failed - (runs * rate) / 2
    if (surplus > 0) start = at
    if (surplus > 0 || start === undefined) surplus = 0
  }
  return start
}

function after(periods: Periods, since: number): Periods {
  return periods.filter(({ at }) => at > since)
}

function rateOf(periods: Periods): number {
  return total(periods, 'failed') / Math.max(1, total(periods, 'runs'))
}

function total<Name extends string>(
  rows: readonly Record<NoInfer<Name>, number>[],
  name: Name,
): number {
  return sum(rows.map((row) => row[name]))
}
