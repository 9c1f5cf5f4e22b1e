import { formatNumber, sum } from '../../../core/numbers.ts'
import type { LimitsResponse, QueueLimitsResponse } from '../../api-types/values.ts'
import {
  MAX_CONCURRENCY,
  MAX_COUNT,
  MAX_PERIOD_MS,
  MIN_PERIOD_MS,
} from '../../../core/limit-bounds.ts'
import { intervalText } from '../../../core/format/interval-text.ts'

export { limitsText, rateText } from '../../limits-text.ts'

const UNITS = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'm'],
  [1_000, 's'],
] as const

/** The limits that the form has no fields for. Saving it must not remove them. */
export function otherLimits(limits: QueueLimitsResponse = {}): QueueLimitsResponse {
  const { concurrency: _concurrency, rate: _rate, perGroup: _perGroup, ...others } = limits
  return others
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
      rate === null ? 'none' : rate === undefined ? '' : `${rate.limit}/${intervalText(rate.per)}`,
    burst: String(rate?.burst ?? ''),
  }
}

const NO_LIMIT = /^(?:none|any rate|any number(?: at once)?)$/i
const RATE = /^(.+?)\s*(?:\/|\bper\b)\s*(.+?)(?:,?\s*burst\s+(.+))?$/i
const PERIOD_PART =
  /(\d+(?:\.\d+)?)?\s*(ms|milliseconds?|s|secs?|seconds?|m|mins?|minutes?|h|hours?|d|days?)(?![a-z])\s*/gi

/**
 * Reads the notation of `toLimitFields` and that of `limitsText`. Throws an error for the person who fills in
 * the form; `legend` names these fields in it.
 */
export function parseLimitFields(fields: LimitFields, legend: string): LimitsResponse {
  const invalid: Invalid = (label, text, fix) =>
    new Error(`${legend}: ${label} “${text}” is not valid. ${fix}`)
  const concurrency = parseConcurrency(fields.concurrency.trim(), invalid)
  const rate = parseRate(fields.rate.trim(), fields.burst.trim(), invalid)
  return { ...(concurrency !== undefined && { concurrency }), ...(rate !== undefined && { rate }) }
}

type Invalid = (label: string, text: string, fix: string) => Error

const PAUSE_HINT = 'To run no jobs, close this dialog and use Pause.'

function parseConcurrency(text: string, invalid: Invalid): LimitsResponse['concurrency'] {
  if (text === '') return undefined
  if (NO_LIMIT.test(text)) return null
  const count = parseCount(text.replace(/ at once$/i, ''))
  if (count >= 1 && count <= MAX_CONCURRENCY) return count
  const fix = count === 0 ? PAUSE_HINT : `${rangeHint(MAX_CONCURRENCY)}, or none.`
  throw invalid('Concurrency', text, fix)
}

function parseRate(text: string, burstField: string, invalid: Invalid): LimitsResponse['rate'] {
  if (text === '' || NO_LIMIT.test(text)) {
    if (burstField !== '') throw invalid('Burst', burstField, 'Enter a rate too, or clear it.')
    return text === '' ? undefined : null
  }
  const [, count = text, period = '', burstOfRate = ''] = RATE.exec(text) ?? []
  const [limit, per] = [parseCount(count), parsePeriod(period)]
  if (limit === 0) throw invalid('Rate', text, PAUSE_HINT)
  if (Number.isNaN(limit + per))
    throw invalid('Rate', text, 'Enter a whole number and a period, such as 5 per min, or none.')
  if (limit > MAX_COUNT) throw invalid('Rate', text, `${rangeHint(MAX_COUNT)}.`)
  if (per < MIN_PERIOD_MS || per > MAX_PERIOD_MS)
    throw invalid('Rate', text, `Enter a period from ${MIN_PERIOD_MS} ms to 1 day, with its unit.`)
  const burstText = burstOfRate || burstField
  if (burstText === '') return { limit, per }
  const burst = parseCount(burstText)
  if (burst >= 1 && burst <= limit) return { limit, per, burst }
  throw invalid('Burst', burstText, `${rangeHint(limit)}, the number of the rate.`)
}

function rangeHint(max: number): string {
  return `Enter a whole number from 1 to ${formatNumber(max)}`
}

/** NaN unless it is a whole number. A comma separates thousands, so `1,5` is not 15. */
function parseCount(text: string): number {
  return /^(?:\d+|\d{1,3}(?:,\d{3})+)$/.test(text) ? Number(text.replaceAll(',', '')) : Number.NaN
}

/** In milliseconds, or NaN: `min`, `10 min`, `1h30m`. As in the library, a bare number is milliseconds. */
function parsePeriod(text: string): number {
  if (text === '' || text.replaceAll(PERIOD_PART, '') !== '') return parseCount(text)
  const parts = [...text.toLowerCase().matchAll(PERIOD_PART)].map(([, count = '1', unit = '']) => {
    const isMs = /^m(?:s|illi)/.test(unit)
    const [size] = UNITS.find(([, letter]) => !isMs && unit.startsWith(letter)) ?? [1]
    return Number(count) * size
  })
  return Math.round(sum(parts))
}
