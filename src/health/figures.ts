import { formatNumber } from '../core/numbers.ts'

/** Formats numbers and durations for the messages of findings. */

/** `1 job`, `2,704 jobs`. */
export function counted(value: number, one: string, several = `${one}s`): string {
  return `${formatNumber(value)} ${value === 1 ? one : several}`
}

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const

/** At most two units, rounded down: `2 h 14 min`. */
export function ageText(ms: number): string {
  const first = UNITS.findIndex(([, size]) => ms >= size)
  if (first === -1) return `${Math.max(0, Math.floor(ms))} ms`
  let rest = ms
  const parts = UNITS.slice(first, first + 2).map(([unit, size]) => {
    const whole = Math.floor(rest / size)
    rest -= whole * size
    return whole === 0 ? '' : `${whole} ${unit}`
  })
  return parts.filter((part) => part !== '').join(' ')
}

/** The first three names, and how many more there are. */
export function namesText(names: readonly string[]): string {
  const shown = names.slice(0, MOST_NAMES)
  const more = names.length - shown.length
  if (more > 0) return `${shown.join(', ')} and ${formatNumber(more)} more`
  const last = shown.pop() ?? ''
  return shown.length === 0 ? last : `${shown.join(', ')} and ${last}`
}

const MOST_NAMES = 3
