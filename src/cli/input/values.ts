import type { Command } from 'commander'
import { checkGroup, checkName } from '../../core/names.ts'
import { MAX_DURATION_MS, parseDurationText, toDuration } from '../../core/time/duration.ts'
import type { Duration } from '../../core/time/duration.ts'
import { parseInstant } from '../../core/time/parse-instant.ts'
import type { Priority, Retry, TrimOptions } from '../../index.ts'
import { InvalidOptionError } from '../../errors.ts'
import { MAX_COUNT } from '../../core/limit-bounds.ts'

/** Reads a time. A date alone means midnight UTC. */
export function instantOption(option: string, text: string): Date {
  return parseInstant(option, text, { allowDate: true })
}

/** Reads the address to listen on. Node would treat an empty one as all interfaces. */
export function hostOption(text: string): string {
  if (text !== '') return text
  throw new InvalidOptionError(
    '--host',
    text,
    'expected an address: 127.0.0.1, or 0.0.0.0 for all interfaces.',
  )
}

/** Reads where to trim a stream: an offset, an age with its unit, or a time. */
export function beforeOption(text: string): TrimOptions['before'] {
  if (/^\d+$/.test(text)) return countOption('--before', text, 1)
  if (/^\s*\d{4}-/.test(text)) return instantOption('--before', text)
  return `${millisecondsOption('--before', text)}ms`
}

export function durationOption(option: string, text: string): Duration {
  return toDuration(millisecondsOption(option, text))
}

/** Reads a duration in milliseconds. It needs a unit, because a bare 30 could mean seconds. */
export function millisecondsOption(option: string, text: string): number {
  const ms = parseDuration(text)
  if (ms !== undefined) return ms
  const rule =
    'expected a number and a unit (ms, s, m, h, d, w), like 30s, 5min or 1h30m. It must be whole milliseconds, at most 100 years.'
  throw new InvalidOptionError(option, text, rule)
}

// From the largest. Only in lower case, because 1M could mean a month.
const UNITS = [
  ['w', 'weeks?'],
  ['d', 'days?'],
  ['h', 'hrs?|hours?'],
  ['m', 'mins?|minutes?'],
  ['s', 'secs?|seconds?'],
  ['ms', 'msecs?|milliseconds?'],
] as const

const DURATION = new RegExp(
  `^(?=\\d)${UNITS.map(([unit, names]) => `(?:([\\d.]+) ?(?:${unit}|${names}) ?)?`).join('')}$`,
)

/** Returns milliseconds, or undefined if the text is not a valid duration. */
export function parseDuration(text: string): number | undefined {
  const match = DURATION.exec(text)
  if (match === null) return undefined
  const parts = UNITS.map(([unit], index) => parseDurationText(`${match[index + 1] ?? 0}${unit}`))
  const ms = parts.reduce<number>((sum, part) => sum + (part ?? Number.NaN), 0)
  return Number.isInteger(ms) && ms <= MAX_DURATION_MS ? ms : undefined
}

export interface RetryFlags {
  readonly failures?: string
  readonly crashes?: string
}

export function addRetryOptions(command: Command): Command {
  return command
    .option(
      '--failures <number>',
      'the number of failures after which a job is dead (built-in default: 50)',
    )
    .option(
      '--crashes <number>',
      'the number of crashes after which a job is dead (default: they count as failures)',
    )
}

/** Undefined if neither limit is passed. */
export function retryOption({ failures, crashes }: RetryFlags): Retry | undefined {
  if (failures === undefined && crashes === undefined) return undefined
  return {
    ...(failures !== undefined && { failures: countOption('--failures', failures, 1) }),
    ...(crashes !== undefined && { crashes: countOption('--crashes', crashes, 1) }),
  }
}

/**
 * Collects the values of an option that can be repeated. Commander's `<name...>` would also take the
 * arguments that follow: `work --queue mail ./handlers.js` would lose its module.
 */
export function collectValues(
  value: string,
  previous: readonly string[] | undefined,
): readonly string[] {
  return [...(previous ?? []), value]
}

/** Reads an integer that is at least `min`. */
export function countOption(option: string, text: string, min: number): number {
  const count = Number(text)
  if (/^\d+$/.test(text) && Number.isSafeInteger(count) && count >= min) return count
  throw new InvalidOptionError(option, text, `expected an integer of at least ${min}.`)
}

/** Reads an integer from 1 to `max`. `hint` ends the error message. */
export function integerOption(
  option: string,
  text: string,
  { max, hint }: { readonly max: number; readonly hint?: string },
): number {
  if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= max) return Number(text)
  const rule = `expected an integer from 1 to ${max}.`
  throw new InvalidOptionError(option, text, hint === undefined ? rule : `${rule} ${hint}`)
}

export function queueArgument(text: string): string {
  return checkName('queue', text)
}

/** Reads `--group`. An empty one is an error, so that an unset variable cannot select all groups. */
export function groupOption(text: string): string {
  if (text !== '') return checkGroup(text)
  throw new InvalidOptionError(
    '--group',
    text,
    'it is empty, perhaps because a variable is. Pass a group, or leave the option out.',
  )
}

export function collectGroups(
  text: string,
  previous: readonly string[] | undefined,
): readonly string[] {
  return collectValues(groupOption(text), previous)
}

/** The options of commands that create jobs. Commander has already checked them. */
export interface GroupFlags {
  readonly group?: string
  readonly cost?: number
}

export function addGroupOptions(command: Command): Command {
  return command
    .option('--group <name>', 'the group within the queue, such as a tenant', groupOption)
    .option('--cost <number>', 'how much of a rate limit each run uses (default: 1)', (text) =>
      integerOption('--cost', text, { max: MAX_COUNT }),
    )
}

const MAX_PORT = 65_535

export function portOption(text: string): number {
  if (/^\d+$/.test(text) && Number(text) <= MAX_PORT) return Number(text)
  throw new InvalidOptionError('--port', text, `expected an integer from 0 to ${MAX_PORT}.`)
}

const PRIORITIES: readonly Priority[] = ['high', 'normal', 'low', 0, 1, 2, 3, 4, 5, 6, 7, 8, 9]

/** Reads a priority: 0 to 9, or `high`, `normal`, `low`. */
export function priorityOption(option: string, text: string): Priority {
  const priority = PRIORITIES.find((each) => String(each) === text)
  if (priority !== undefined) return priority
  throw new InvalidOptionError(option, text, 'expected 0 (first) to 9, or high, normal, low.')
}
