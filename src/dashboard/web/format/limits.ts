import { formatNumber } from '../../../core/numbers.ts'
import type { LimitsResponse } from '../../api-types/values.ts'

type Rate = NonNullable<LimitsResponse['rate']>

const UNITS = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'm'],
  [1_000, 's'],
] as const

/** An exact duration as the library accepts it: `90s`. */
function periodText(ms: number): string {
  const [size, unit] = UNITS.find(([each]) => ms % each === 0) ?? [1, 'ms']
  return `${ms / size}${unit}`
}

/** `600 per min`, `1 per 10 min, burst 5` */
export function rateText({ limit, per, burst }: Rate): string {
  const period = periodText(per).replace(/[a-z]/, ' $&').replace(/m$/, 'min').replace(/^1 /, '')
  const more = burst === undefined ? '' : `, burst ${formatNumber(burst)}`
  return `${formatNumber(limit)} per ${period === 'd' ? 'day' : period}${more}`
}

/** `2 at once, 60 per min`. Empty if neither is set. */
export function limitsText({ concurrency, rate }: LimitsResponse = {}): string {
  const parts: string[] = []
  if (concurrency !== undefined)
    parts.push(concurrency === null ? 'any number at once' : `${formatNumber(concurrency)} at once`)
  if (rate !== undefined) parts.push(rate === null ? 'any rate' : rateText(rate))
  return parts.join(', ')
}

/** `12 of 50`, or `12` without a limit. */
export function runningText(running: number, concurrency: number | null = null): string {
  return formatNumber(running) + (concurrency === null ? '' : ` of ${formatNumber(concurrency)}`)
}

/** Limits as the text of a form. Empty: not set. `none`: no limit. */
export interface LimitFields {
  readonly concurrency: string
  /** `600/1m` */
  readonly rate: string
  readonly burst: string
}

export function toLimitFields({ concurrency, rate }: LimitsResponse = {}): LimitFields {
  return {
    concurrency: concurrency === null ? 'none' : String(concurrency ?? ''),
    rate:
      rate === null ? 'none' : rate === undefined ? '' : `${rate.limit}/${periodText(rate.per)}`,
    burst: String(rate?.burst ?? ''),
  }
}

/** Passes invalid text on unchanged, so that the library's error has the value and the fix. */
export function parseLimitFields({
  concurrency,
  rate,
  burst,
}: LimitFields): Record<string, unknown> {
  const [limit = '', ...period] = rate.split('/')
  const given = {
    limit: parseField(limit),
    // As on the command line, 35/s means 35/1s.
    per: parseField(period.join('/').replace(/^\s*(?=[a-z]+\s*$)/, '1')) ?? '',
    burst: parseField(burst),
  }
  const hasNoRate = (given.limit ?? null) === null && given.per === '' && given.burst === undefined
  return { concurrency: parseField(concurrency), rate: hasNoRate ? given.limit : given }
}

function parseField(field: string): number | string | null | undefined {
  const text = field.trim()
  if (text === '') return undefined
  if (text.toLowerCase() === 'none') return null
  // JSON would turn NaN and Infinity into null, which means no limit.
  return Number.isFinite(Number(text)) ? Number(text) : text
}
