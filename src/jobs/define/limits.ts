import { formatNumber } from '../../core/numbers.ts'
import { checkOptions } from '../../core/options.ts'
import type { RawOptions } from '../../core/options.ts'
import { checkDuration } from '../../core/time/duration.ts'
import type { CountedRate, Rate } from '../../core/contracts/rates.ts'
import { InvalidOptionError } from '../../errors.ts'
import {
  MAX_CONCURRENCY,
  MAX_COUNT,
  MAX_PERIOD_MS,
  MIN_PERIOD_MS,
} from '../../core/limit-bounds.ts'
import type { WithoutTemporal } from '../../core/time/temporal.ts'
import { readTurns, turnsFrom } from './turns.ts'
import type { StoredTurns, Turns } from './turns.ts'

/** Concurrency and rate limits that apply across all workers. `null` means no limit. */
export interface Limits {
  /** How many jobs may run concurrently: 1 to 10 000. */
  concurrency?: number | null | undefined
  /** How many runs may start per period. */
  rate?: Rate | null | undefined
  /** Up to eight rates. A run starts only if all of them allow it, and `rate` too. */
  rates?: readonly CountedRate[] | null | undefined
  /**
   * With `'jobs'`, a job keeps its concurrency slot from its first run until it ends, even while it
   * waits, and only that run counts towards the rates. Default: `'runs'`, and in `perGroup` the value
   * of the queue. It cannot be set for a single group.
   */
  counts?: 'runs' | 'jobs' | undefined
}

/**
 * The limits of a queue and its groups, across all workers.
 *
 * @example
 * ```ts
 * import { defineJob } from 'millrace'
 *
 * defineJob('sync', {
 *   queue: 'sync',
 *   limits: { concurrency: 50, rate: { limit: 600, per: '1m' }, perGroup: { concurrency: 2 } },
 * })
 * ```
 */
export interface QueueLimits extends Limits {
  /** The limits of each of its groups. They do not apply to jobs without a group. */
  perGroup?: Limits | undefined
  /** How its groups take turns. `null` means the default order. */
  turns?: Turns | null | undefined
}

/** As in the table `queue_limits`. Flat, so that `declared || override` is the effective limits. */
export interface StoredLimits extends StoredTurns {
  readonly concurrency?: number | null
  readonly rate?: StoredRate | null
  readonly groupConcurrency?: number | null
  readonly groupRate?: StoredRate | null
  readonly rates?: readonly StoredRate[] | null
  readonly groupRates?: readonly StoredRate[] | null
  readonly counts?: 'runs' | 'jobs'
  readonly groupCounts?: 'runs' | 'jobs'
}

/** The user's numbers, with `per` in milliseconds, and the token bucket that keeps them. */
export interface StoredRate {
  readonly limit: number
  readonly per: number
  readonly burst?: number
  /** Only in `rates`. */
  readonly counts?: 'runs' | 'cost'
  readonly bucketSize: number
  readonly tokensPerMs: number
}

// Without a burst the bucket has a little slack, which makes up for a worker that wakes late.
const MAX_SLACK_MS = 50
const MAX_SLACK_SHARE = 0.05
const LIMIT_OPTIONS = ['concurrency', 'rate', 'rates', 'counts']
const RATE_OPTIONS = ['limit', 'per', 'burst']
// Each is a row that a claim writes while it holds the lock of the queue.
const MAX_RATES = 8

/** Checks the limits of a queue. Throws `InvalidOptionError`. */
export function readQueueLimits(value: unknown): StoredLimits {
  const raw = checkOptions('limits', value, [...LIMIT_OPTIONS, 'perGroup', 'turns'])
  const { perGroup = {} } = raw
  const { concurrency, rate, rates, counts } = readLimits(
    'limits.perGroup',
    checkOptions('limits.perGroup', perGroup, LIMIT_OPTIONS),
  )
  return {
    ...readLimits('limits', raw),
    ...readTurns(raw['turns']),
    ...(concurrency !== undefined && { groupConcurrency: concurrency }),
    ...(rate !== undefined && { groupRate: rate }),
    ...(rates !== undefined && { groupRates: rates }),
    ...(counts !== undefined && { groupCounts: counts }),
  }
}

/** Checks the limits of one group. Throws `InvalidOptionError`. */
export function readGroupLimits(value: unknown): StoredLimits {
  const raw = checkOptions('limits', value, [...LIMIT_OPTIONS, 'perGroup'])
  if (raw['counts'] !== undefined)
    throw new InvalidOptionError(
      'limits.counts',
      raw['counts'],
      'it is the same for all groups. Set limits.perGroup.counts, without the option group.',
    )
  if (raw['perGroup'] === undefined) return readLimits('limits', raw)
  throw new InvalidOptionError(
    'limits.perGroup',
    raw['perGroup'],
    'it applies to all groups, but the option group names one. Pass { concurrency, rate } for that group.',
  )
}

function readLimits(path: string, { concurrency, rate, rates, counts }: RawOptions): StoredLimits {
  return {
    ...(concurrency !== undefined && {
      concurrency:
        concurrency === null ? null : readConcurrency(`${path}.concurrency`, concurrency),
    }),
    ...(rate !== undefined && { rate: rate === null ? null : readRate(`${path}.rate`, rate) }),
    ...(rates !== undefined && {
      rates: rates === null ? null : readRates(`${path}.rates`, rates),
    }),
    ...(counts !== undefined && { counts: readCounts(`${path}.counts`, counts) }),
  }
}

function readCounts(option: string, value: unknown): 'runs' | 'jobs' {
  if (value === 'runs' || value === 'jobs') return value
  const hint = value === 'cost' ? " To count cost, set counts: 'cost' in one of the rates." : ''
  throw new InvalidOptionError(option, value, `pass 'runs' or 'jobs'.${hint}`)
}

/** Sorted as the database sorts them, so that their order does not make two declarations differ. */
function readRates(path: string, value: unknown): readonly StoredRate[] | null {
  if (!Array.isArray(value) || value.length > MAX_RATES) {
    const rule = `pass an array of up to ${MAX_RATES} rates, such as [{ limit: 500, per: '1m', counts: 'runs' }].`
    throw new InvalidOptionError(path, value, rule)
  }
  const rates: StoredRate[] = []
  for (const [index, each] of value.entries()) {
    const rate = readCountedRate(`${path}[${index}]`, each)
    if (rates.some(({ per, counts }) => per === rate.per && counts === rate.counts)) {
      const rule = `another rate counts ${rate.counts} in the same period. Remove one, or let one count 'runs' and the other 'cost'.`
      throw new InvalidOptionError(`${path}[${index}]`, each, rule)
    }
    rates.push(rate)
  }
  if (rates.length === 0) return null
  return rates.toSorted((a, b) => a.per - b.per || (a.counts === 'cost' ? -1 : 1))
}

// `counts` has no default: with either one, a quota of the other unit would be silently wrong.
function readCountedRate(path: string, value: unknown): StoredRate {
  const { counts, ...rate } = checkOptions(path, value, [...RATE_OPTIONS, 'counts'])
  if (counts === 'runs' || counts === 'cost') return { ...readRate(path, rate), counts }
  const hint = counts === 'jobs' ? " To count each job once, set counts: 'jobs' beside rates." : ''
  throw new InvalidOptionError(
    `${path}.counts`,
    counts,
    `pass 'runs' to count each run as 1, or 'cost' to count its cost, as the option rate does.${hint}`,
  )
}

function readConcurrency(option: string, value: unknown): number {
  if (value === 0)
    throw new InvalidOptionError(option, value, 'to run no jobs, use queues.pause().')
  if (value === Number.POSITIVE_INFINITY)
    throw new InvalidOptionError(option, value, 'for no limit, pass null.')
  return checkCount(option, value, MAX_CONCURRENCY)
}

function readRate(path: string, value: unknown): StoredRate {
  if (Array.isArray(value))
    throw new InvalidOptionError(path, value, 'for several rates, use the option rates.')
  const raw = checkOptions(path, value, RATE_OPTIONS)
  if (typeof raw['limit'] === 'number' && raw['limit'] > 0 && raw['limit'] < 1)
    throw new InvalidOptionError(
      `${path}.limit`,
      raw['limit'],
      "pass an integer and a longer period, such as { limit: 1, per: '2s' }.",
    )
  const limit = checkCount(`${path}.limit`, raw['limit'])
  const per = readPeriod(`${path}.per`, raw['per'])
  if (raw['burst'] === undefined) {
    const slack = limit * Math.min(MAX_SLACK_SHARE, MAX_SLACK_MS / per)
    return { limit, per, bucketSize: 1 + slack, tokensPerMs: (limit - slack) / per }
  }
  const burst = checkCount(`${path}.burst`, raw['burst'], limit)
  return { limit, per, burst, bucketSize: burst, tokensPerMs: limit / per }
}

function readPeriod(option: string, value: unknown): number {
  if (value === undefined || value === '')
    throw new InvalidOptionError(option, value, "a rate needs a period, as in 100 per '1m'.")
  const ms = checkDuration(option, value, { max: MAX_PERIOD_MS })
  if (ms >= MIN_PERIOD_MS) return ms
  const hint =
    typeof value === 'number' ? ` Numbers are milliseconds: for seconds, write '${value}s'.` : ''
  throw new InvalidOptionError(option, value, `it must be at least ${MIN_PERIOD_MS} ms.${hint}`)
}

/** Checks a limit, a burst or a cost. Throws `InvalidOptionError`. */
export function checkCount(option: string, value: unknown, max: number = MAX_COUNT): number {
  const isInRange = typeof value === 'number' && value > 0 && value <= max
  if (isInRange && Number.isInteger(value)) return value
  const hint = isInRange ? ' Use Math.ceil().' : typeof value === 'string' ? ' Use Number().' : ''
  throw new InvalidOptionError(
    option,
    value,
    `pass an integer from 1 to ${formatNumber(max)}.${hint}`,
  )
}

/** Stored limits in the form in which they were passed. */
export function limitsFrom(stored: StoredLimits): WithoutTemporal<QueueLimits> {
  const perGroup = scopeFrom({
    concurrency: stored.groupConcurrency,
    rate: stored.groupRate,
    rates: stored.groupRates,
    counts: stored.groupCounts,
  })
  return {
    ...scopeFrom(stored),
    ...turnsFrom(stored),
    ...(Object.keys(perGroup).length > 0 && { perGroup }),
  }
}

type StoredScope = { readonly [Name in keyof Limits]?: StoredLimits[Name] | undefined }

function scopeFrom({ concurrency, rate, rates, counts }: StoredScope): WithoutTemporal<Limits> {
  return {
    ...(concurrency !== undefined && { concurrency }),
    ...(rate !== undefined && { rate: rate === null ? null : rateFrom(rate) }),
    ...(rates !== undefined && { rates: rates && rates.map(countedRateFrom) }),
    ...(counts !== undefined && { counts }),
  }
}

function rateFrom({ limit, per, burst }: StoredRate): WithoutTemporal<Rate> {
  return { limit, per, ...(burst !== undefined && { burst }) }
}

export function countedRateFrom(rate: StoredRate): WithoutTemporal<CountedRate> {
  return { ...rateFrom(rate), counts: rate.counts ?? 'cost' }
}

/** Without the members that are null. */
export function activeLimits(stored: StoredLimits): StoredLimits {
  return Object.fromEntries(Object.entries(stored).filter(([, value]) => value !== null))
}

export function hasGroupLimits(limits: StoredLimits | undefined): boolean {
  return (limits?.groupConcurrency ?? limits?.groupRate ?? limits?.groupRates) !== undefined
}
