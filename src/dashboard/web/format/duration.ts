import type { PercentilesResponse } from '../../api-types/values.ts'

const SECOND = 1_000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR

/** How long something took, with at most two units: `398 ms`, `5.0 s`, `4 min 6 s`, `2 h 14 min`. */
export function durationText(ms: number): string {
  const length = Math.max(0, ms)
  if (length < 999.5) return `${Math.round(length)} ms`
  if (length < 9_950) return `${(length / SECOND).toFixed(1)} s`
  return formatLong(length, Number.POSITIVE_INFINITY)
}

/** `1.1 s`, or `roughly 2.4 s` if it may be far off. A second unit would claim a precision that it lacks. */
export function percentileText(of: PercentilesResponse, name: 'p50' | 'p95'): string {
  const ms = of[name]
  const [size, unit] = ms < 2 * HOUR ? [MINUTE, 'min'] : [HOUR, 'h']
  const text =
    ms < 2 * MINUTE ? durationText(ms) : `${(ms / size).toFixed(ms < 10 * size ? 1 : 0)} ${unit}`
  return of.isRough === true ? `roughly ${text}` : text
}

/** A distance in time, for quick comparison: the second unit is shown only while it matters. */
export function distanceText(ms: number): string {
  const length = Math.abs(ms)
  if (length < 50) return '0 s'
  return length < 950 ? `${(length / SECOND).toFixed(1)} s` : formatLong(length, 10)
}

/** The second unit is omitted once the count of the first reaches `below`. */
function formatLong(ms: number, below: number): string {
  const seconds = Math.round(ms / SECOND)
  if (seconds < 120 && seconds !== 60) return `${seconds} s`
  const length = seconds * SECOND
  if (length < HOUR) return formatTwoUnits(length, [MINUTE, 'min'], [SECOND, 's'], below)
  const minutes = Math.round(length / MINUTE) * MINUTE
  if (minutes < DAY) return formatTwoUnits(minutes, [HOUR, 'h'], [MINUTE, 'min'], below)
  return formatTwoUnits(Math.round(length / HOUR) * HOUR, [DAY, 'd'], [HOUR, 'h'], below)
}

type Unit = readonly [ms: number, name: string]

// eslint-disable-next-line eslint/max-params -- A length, its two units, and when to drop the second.
function formatTwoUnits(ms: number, first: Unit, second: Unit, below: number): string {
  const count = Math.floor(ms / first[0])
  const rest = Math.floor((ms - count * first[0]) / second[0])
  const head = `${count} ${first[1]}`
  return rest === 0 || count >= below ? head : `${head} ${rest} ${second[1]}`
}
