import { formatNumber, sum } from '../../../core/numbers.ts'
import type { CountResponse } from '../../api-types/values.ts'

/** `100,000+` if the count is a lower bound. */
export function countText({ value, exact }: CountResponse): string {
  return `${formatNumber(value)}${exact ? '' : '+'}`
}

/** `1 job`, `2 jobs` */
export function pluralize(count: number | CountResponse, noun: string): string {
  const known = typeof count === 'number' ? { value: count, exact: true } : count
  const isOne = known.value === 1 && known.exact
  return `${countText(known)} ${noun}${isOne ? '' : 's'}`
}

/** Formats a ratio from 0 to 1. A nonzero ratio below 0.001 is `< 0.1 %`, never `0`. */
export function percentText(ratio: number): string {
  if (ratio === 0) return '0'
  if (ratio < 0.001) return '< 0.1 %'
  const percent = ratio * 100
  return `${percent < 9.95 ? percent.toFixed(1) : Math.round(percent)} %`
}

/** `1.2 kB` */
export function bytesText(bytes: number): string {
  if (bytes < 1_000) return pluralize(bytes, 'byte')
  const kilo = bytes / 1_000
  return kilo < 1_000 ? `${kilo.toFixed(kilo < 10 ? 1 : 0)} kB` : `${(kilo / 1_000).toFixed(1)} MB`
}

export function sumCounts(counts: readonly CountResponse[]): CountResponse {
  return { value: sum(counts.map(({ value }) => value)), exact: counts.every(({ exact }) => exact) }
}
