import { InvalidOptionError } from '../errors.ts'
import { checkOptions } from './options.ts'
import type { DurationInput } from './time/duration.ts'
import { checkDuration } from './time/duration.ts'
import { halvesOf } from './id-halves.ts'

/**
 * The delay before a retry. After the n-th failure it is:
 *
 * - `fixed`: `base`
 * - `linear`: `base` × n
 * - `exponential`: `base` × `factor`ⁿ⁻¹
 * - `fibonacci`: `base` × (fib(n) − 1), so the first two retries are immediate
 *
 * The delay is limited to `cap`. Then a random part of it is subtracted, up to the fraction
 * `jitter`.
 *
 * @example
 * ```ts
 * import { defineJob } from 'millrace'
 *
 * defineJob('charge', { retry: { backoff: { type: 'exponential', base: '10s', cap: '30m' } } })
 * ```
 */
export type Backoff =
  | BackoffType
  | {
      /** The formula for the delay. */
      type: 'fixed' | 'linear' | 'fibonacci'
      /** The base delay. Default: `'1s'`. */
      base?: DurationInput | undefined
      /** The maximum delay. Default: `'1h'`, or `base` if that is longer. */
      cap?: DurationInput | undefined
      /** The largest fraction of the delay that is subtracted at random. Default: 0.5. */
      jitter?: number | undefined
    }
  | {
      /** The formula for the delay. */
      type: 'exponential'
      /** The base delay. Default: `'1s'`. */
      base?: DurationInput | undefined
      /** The multiplier for each further failure. Default: 2. */
      factor?: number | undefined
      /** The maximum delay. Default: `'1h'`, or `base` if that is longer. */
      cap?: DurationInput | undefined
      /** The largest fraction of the delay that is subtracted at random. Default: 0.5. */
      jitter?: number | undefined
    }

/** The name of a backoff formula: see `Backoff`. */
export type BackoffType = 'fixed' | 'linear' | 'exponential' | 'fibonacci'

/** A checked backoff, with the defaults filled in. */
export interface Curve {
  readonly type: BackoffType
  readonly baseMs: number
  /** Only `exponential` uses it. */
  readonly factor: number
  readonly capMs: number
  readonly jitter: number
}

export const BACKOFF_TYPES: readonly BackoffType[] = ['fixed', 'linear', 'exponential', 'fibonacci']

export const DEFAULT_CURVE: Curve = Object.freeze({
  type: 'exponential',
  baseMs: 1_000,
  factor: 2,
  capMs: 3_600_000,
  jitter: 0.5,
})

/** Checks a `Backoff` and fills in the defaults. Throws `InvalidOptionError`. */
export function resolveBackoff(backoff: unknown): Curve {
  if (backoff === undefined) return DEFAULT_CURVE
  if (typeof backoff === 'string') return { ...DEFAULT_CURVE, type: checkType('', backoff) }
  const options = checkOptions('retry.backoff', backoff, [
    'type',
    'base',
    'factor',
    'cap',
    'jitter',
  ])
  const type = checkType('.type', options['type'])
  const baseMs = millisecondsOr('base', options['base'], DEFAULT_CURVE.baseMs)
  const capMs = millisecondsOr('cap', options['cap'], Math.max(baseMs, DEFAULT_CURVE.capMs))
  if (capMs < baseMs) {
    throw new InvalidOptionError(
      'retry.backoff.cap',
      options['cap'],
      `it is shorter than the base of ${baseMs} ms. Raise it, or lower the base.`,
    )
  }
  return {
    type,
    baseMs,
    factor: checkFactor(type, options['factor']),
    capMs,
    jitter: checkJitter(options['jitter']),
  }
}

/**
 * The milliseconds to wait after failure number `failures` (1, 2, …) of the job `id`; not
 * necessarily an integer. The jitter is derived from both, and is not random. So every process
 * computes the same delay, and jobs that failed together get different ones.
 */
export function retryDelay(curve: Curve, id: string, failures: number): number {
  const full = Math.min(fullDelay(curve, failures), curve.capMs)
  return full * (1 - curve.jitter * (1 - fraction(id, failures)))
}

function fullDelay(curve: Curve, failures: number): number {
  switch (curve.type) {
    case 'fixed':
      return curve.baseMs
    case 'linear':
      return curve.baseMs * failures
    case 'exponential':
      return curve.baseMs * curve.factor ** (failures - 1)
    case 'fibonacci':
      return curve.baseMs * (fibonacci(failures, curve.capMs / curve.baseMs + 1) - 1)
  }
}

/**
 * fib(n), with fib(1) = fib(2) = 1. Stops counting above `limit`, because `cap` limits the delay
 * anyway.
 */
function fibonacci(n: number, limit: number): number {
  let [previous, current] = [0, 1]
  for (let step = 1; step < n && current <= limit; step += 1) {
    ;[previous, current] = [current, previous + current]
  }
  return current
}

/**
 * A number in [0, 1), derived from the id and n: the top 53 bits of sm(hi ⊕ sm(lo ⊕ n)), where sm
 * is SplitMix64.
 */
function fraction(id: string, n: number): number {
  const { hi, lo } = halvesOf(id)
  const mixed = splitMix64(hi ^ splitMix64(lo ^ BigInt(n)))
  return Number(mixed >> 11n) / 2 ** 53
}

/** One step of SplitMix64, on 64 bits. */
export function splitMix64(x: bigint): bigint {
  let z = BigInt.asUintN(64, x + 0x9e3779b97f4a7c15n)
  z = BigInt.asUintN(64, (z ^ (z >> 30n)) * 0xbf58476d1ce4e5b9n)
  z = BigInt.asUintN(64, (z ^ (z >> 27n)) * 0x94d049bb133111ebn)
  return z ^ (z >> 31n)
}

function checkType(field: '' | '.type', value: unknown): BackoffType {
  const type = BACKOFF_TYPES.find((each) => each === value)
  if (type !== undefined) return type
  throw new InvalidOptionError(
    `retry.backoff${field}`,
    value,
    `it must be one of ${BACKOFF_TYPES.join(', ')}.`,
  )
}

function millisecondsOr(field: string, value: unknown, fallback: number): number {
  return value === undefined ? fallback : checkDuration(`retry.backoff.${field}`, value)
}

function checkFactor(type: BackoffType, value: unknown): number {
  if (value === undefined) return DEFAULT_CURVE.factor
  if (type !== 'exponential') {
    throw new InvalidOptionError(
      'retry.backoff.factor',
      value,
      `${type} has no factor. Leave it out, or use exponential.`,
    )
  }
  if (typeof value === 'number' && value >= 1 && Number.isFinite(value)) return value
  throw new InvalidOptionError('retry.backoff.factor', value, 'expected a number, 1 or more.')
}

function checkJitter(value: unknown): number {
  if (value === undefined) return DEFAULT_CURVE.jitter
  if (typeof value === 'number' && value >= 0 && value <= 1) return value
  throw new InvalidOptionError(
    'retry.backoff.jitter',
    value,
    'it is the fraction of the delay that may be subtracted. Pass a number from 0 (none) to 1.',
  )
}
