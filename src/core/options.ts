import { closest, distance } from 'fastest-levenshtein'
import { InvalidOptionError } from '../errors.ts'
import { isRecord } from './objects.ts'
import { findEquivalentOption } from './other-queues-options.ts'
import { isDateOrTemporal } from './time/temporal.ts'

const MAX_OPTION_LENGTH = 100
const FALSE_TEXT = /^(false|f|no|n|off|0|)$/i

/** Options whose names are checked, but not their values. */
export type RawOptions = Readonly<Record<string, unknown>>

/**
 * Checks that `options` is an object with known options only, and returns it. For an unknown option
 * the error suggests the right one.
 */
export function checkOptions(
  where: string,
  options: unknown,
  known: readonly string[],
): RawOptions {
  rejectTimeAsOptions(where, options, known)
  if (!isRecord(options)) {
    throw new InvalidOptionError(
      where,
      options,
      `expected an object with the options: ${known.join(', ')}.`,
    )
  }
  for (const option of Object.keys(options)) {
    if (known.includes(option)) continue
    const suggestion = suggestionFor(option, known)
    throw new InvalidOptionError(
      truncate(option),
      options[option],
      `${where} has no such option. ${suggestion}`,
    )
  }
  return options
}

/** A Date or a Temporal value would count as no options, so a job for tomorrow would run now. */
export function rejectTimeAsOptions(
  where: string,
  options: unknown,
  known: readonly string[],
): void {
  if (!isDateOrTemporal(options)) return
  const rule = `expected an object, not a time or a duration. The options are: ${known.join(', ')}.`
  throw new InvalidOptionError(where, options, rule)
}

/** Checks a boolean option, which is false if it is left out. Throws `InvalidOptionError`. */
export function checkBoolean(
  option: string,
  value: unknown = false,
  advice = 'pass true or false.',
): boolean {
  if (typeof value === 'boolean') return value
  throw new InvalidOptionError(option, value, advice)
}

/**
 * Reads a boolean option that was released without a check, so that `1` and `'true'` must keep
 * working. A string such as `'false'`, from a query or the environment, is truthy but means false.
 */
export function coerceBoolean(value: unknown): boolean {
  return typeof value === 'string' ? !FALSE_TEXT.test(value.trim()) : Boolean(value)
}

interface IntegerRule {
  readonly min?: number
  readonly max?: number
  readonly advice: string
}

/** Checks an integer option against inclusive bounds. Throws `InvalidOptionError`. */
export function checkInteger(option: string, value: unknown, rule: IntegerRule): number {
  const { min = -Infinity, max = Infinity, advice } = rule
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max)
    return value
  const isNumeric = typeof value === 'string' && /^\s*-?\d+\s*$/.test(value)
  const hint = isNumeric ? ' This is a string: use Number().' : ''
  throw new InvalidOptionError(option, value, advice + hint)
}

function truncate(option: string): string {
  return option.length > MAX_OPTION_LENGTH ? `${option.slice(0, MAX_OPTION_LENGTH)}...` : option
}

function suggestionFor(option: string, known: readonly string[]): string {
  const equivalent = findEquivalentOption(option, known)
  if (equivalent !== undefined) return `Use ${equivalent}.`
  // A comparison takes time in proportion to the length, and the name may come from a request.
  if (option.length > MAX_OPTION_LENGTH) return `Valid options: ${known.join(', ')}.`
  const nearest = closest(option, known)
  // If the names differ by more than a typo, a suggestion would mislead.
  if (distance(option, nearest) <= Math.max(2, option.length / 4)) {
    return `Did you mean ${nearest}?`
  }
  return `Valid options: ${known.join(', ')}.`
}

/**
 * Rejects fields of a filter that are present but undefined, by default all. Ignoring one, as from an unset variable,
 * would select everything. Throws `InvalidOptionError`.
 */
export function rejectUndefined(filter: object, fields?: readonly string[]): void {
  for (const [field, value] of Object.entries(filter ?? {})) {
    if (value !== undefined || fields?.includes(field) === false) continue
    const rule = 'pass a value, or leave it out of the filter to match any.'
    throw new InvalidOptionError(field, undefined, rule)
  }
}
