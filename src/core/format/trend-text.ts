import { formatNumber } from '../numbers.ts'
import { formatAge } from './quantities.ts'

// The overview, `millrace stats` and the findings show the same figures.

/** `0.3`, `1,240` */
export function perMinuteText(jobs: number): string {
  return jobs < 10 ? String(Number(jobs.toFixed(1))) : formatNumber(jobs)
}

/** `210 ms`, `5.2 s`, `1 min 12 s` */
export function runTimeText(ms: number): string {
  return ms >= 1_000 && ms < 10_000 ? `${(ms / 1_000).toFixed(1)} s` : formatAge(ms)
}

/** `drains in about 2 h 14 min` */
export function drainText({ ms, exact }: { readonly ms: number; readonly exact: boolean }): string {
  const unitMs = ms < 60_000 ? 1_000 : 60_000
  const rounded = Math.max(1, Math.round(ms / unitMs)) * unitMs
  return `drains in ${exact ? 'about' : 'over'} ${formatAge(rounded)}`
}
