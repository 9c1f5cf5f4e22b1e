import { percentile, sum } from '../core/numbers.ts'
import type { Rates, RateSeries } from '../index.ts'
import type { KindActivity } from './kind-activity.ts'

// The overview and `millrace stats` compare the last minutes with the older half of the hour. The half in between
// is left out, because the change may have begun there.

/** A figure of the last three minutes, beside its earlier value. */
export interface Trend {
  /** Null: nothing was measured. */
  readonly now: number | null
  /** A median, so that one burst does not change it. Null: nothing was measured. */
  readonly earlier: number | null
  /** Whether `now` is far outside the range of the earlier values. */
  readonly isUnusual: boolean
}

export interface Trends {
  /** Jobs enqueued per minute. Null if they seem to come from SQL or hooks, which are not counted. */
  readonly arrivals: Trend | null
  /** The mean run time. */
  readonly runMs: Trend
}

/** Returns the trends of one kind, or of several together. */
export type TrendReader = (kinds: readonly KindActivity[]) => Trends

/** The first minute of each window. */
interface Windows {
  readonly now: number
  readonly earlier: readonly number[]
  /** The application began to run during the window `now`, or later. */
  readonly isNew: boolean
}

const WINDOW_MINUTES = 3
const UNUSUAL_FACTOR = 2
// Smaller differences happen by chance.
const MIN_ARRIVALS_CHANGE = 2
const MIN_RUN_CHANGE_MS = 500

/** Takes the rates of the last hour, by minute. */
export function createTrendReader({ total }: Rates): TrendReader {
  const windows = windowsOf(total)
  return (kinds) => {
    const counted = kinds.filter((kind) => hasCountedArrivals(kind, windows))
    // The zero of an idle kind must not stand for the uncounted kinds beside it.
    const isUnknown = counted.length < kinds.length && !counted.some(hasEnqueues)
    return {
      arrivals: isUnknown ? null : arrivalsOf(counted, windows),
      runMs: runTimeOf(kinds, windows),
    }
  }
}

/** The last minute is still in progress. The application may have started during the first minute that has counts. */
function windowsOf({ enqueued, timedRuns = [] }: RateSeries): Windows {
  const now = enqueued.length - 1 - WINDOW_MINUTES
  const first = 1 + enqueued.findIndex((jobs, minute) => jobs + (timedRuns[minute] ?? 0) > 0)
  const available = Math.max(0, Math.floor((now - first) / WINDOW_MINUTES))
  const length = Math.ceil(available / 2)
  const earlier = Array.from({ length }, (_each, index) => first + index * WINDOW_MINUTES)
  return { now, earlier, isNew: first > now }
}

function sumWindow(minutes: readonly number[] | undefined, first: number): number {
  return sum(minutes?.slice(first, first + WINDOW_MINUTES) ?? [])
}

function hasEnqueues({ rates }: KindActivity): boolean {
  return rates?.enqueued.some((jobs) => jobs > 0) === true
}

/** Jobs that no count explains come from SQL or hooks. Their kind must not look like one whose producer has stopped. */
function hasCountedArrivals({ stats, rates }: KindActivity, { now }: Windows): boolean {
  const enqueued = sum(rates?.enqueued ?? [])
  const completed = sum(rates?.completed ?? [])
  if (enqueued === 0)
    return completed + sum(rates?.failed ?? []) + stats.due.value + stats.running === 0
  if (completed <= enqueued) return true
  // The excess may be from before the hour, so the last minutes decide. One job a minute may be a late one.
  const maxCompleted = UNUSUAL_FACTOR * sumWindow(rates?.enqueued, now) + WINDOW_MINUTES
  return sumWindow(rates?.completed, now) <= maxCompleted
}

function arrivalsOf(kinds: readonly KindActivity[], windows: Windows): Trend {
  if (windows.isNew) return { now: null, earlier: null, isUnusual: false }
  const perMinute = (first: number): number =>
    sum(kinds.map(({ rates }) => sumWindow(rates?.enqueued, first))) / WINDOW_MINUTES
  const now = perMinute(windows.now)
  const earlier = windows.earlier.map(perMinute)
  const isUnusual =
    earlier.length > 0 &&
    (isFarAbove(now, Math.max(...earlier), MIN_ARRIVALS_CHANGE) ||
      isFarAbove(Math.min(...earlier), now, MIN_ARRIVALS_CHANGE))
  return { now, earlier: medianOf(earlier), isUnusual }
}

function runTimeOf(kinds: readonly KindActivity[], windows: Windows): Trend {
  const meanMs = (first: number): number | null => {
    const runs = sum(kinds.map(({ rates }) => sumWindow(rates?.timedRuns, first)))
    const totalMs = sum(kinds.map(({ rates }) => sumWindow(rates?.totalRunMs, first)))
    return runs === 0 ? null : totalMs / runs
  }
  const now = meanMs(windows.now)
  const earlier = windows.earlier.flatMap((first) => meanMs(first) ?? [])
  const isUnusual =
    now !== null && earlier.length > 0 && isFarAbove(now, Math.max(...earlier), MIN_RUN_CHANGE_MS)
  return { now, earlier: medianOf(earlier), isUnusual }
}

function isFarAbove(value: number, other: number, minChange: number): boolean {
  return value > UNUSUAL_FACTOR * other && value - other >= minChange
}

function medianOf(values: readonly number[]): number | null {
  return values.length === 0 ? null : percentile(values, 0.5)
}
