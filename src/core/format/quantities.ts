import type { Count } from '../counts.ts'
import { formatNumber } from '../numbers.ts'

/** Formats numbers and durations for messages. */

/** `2,704`, or `10,000+` for a lower bound. */
export function countText(count: number | Count): string {
  if (typeof count === 'number') return formatNumber(count)
  return `${formatNumber(count.value)}${count.exact ? '' : '+'}`
}

/** `1 job`, `2,704 jobs`, `10,000+ jobs`. */
export function formatCount(
  count: number | Count,
  singular: string,
  plural = `${singular}s`,
): string {
  const text = countText(count)
  return `${text} ${text === '1' ? singular : plural}`
}

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const

/** At most two units, rounded down: `2 h 14 min`. */
export function formatAge(ms: number): string {
  const first = UNITS.findIndex(([, size]) => ms >= size)
  if (first === -1) return `${Math.max(0, Math.floor(ms))} ms`
  let rest = ms
  const parts = UNITS.slice(first, first + 2).map(([unit, size]) => {
    const count = Math.floor(rest / size)
    rest -= count * size
    return count === 0 ? '' : `${count} ${unit}`
  })
  return parts.filter((part) => part !== '').join(' ')
}

/** The first three names, and how many more there are. */
export function formatNames(names: readonly string[]): string {
  const shown = names.slice(0, MAX_LISTED_NAMES)
  const more = names.length - shown.length
  if (more > 0) return `${shown.join(', ')} and ${formatNumber(more)} more`
  const last = shown.pop() ?? ''
  return shown.length === 0 ? last : `${shown.join(', ')} and ${last}`
}

const MAX_LISTED_NAMES = 3
