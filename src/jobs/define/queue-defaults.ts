import { parseFields } from '../../core/job-options.ts'
import { encodeJson } from '../../core/json.ts'
import { checkOptions } from '../../core/options.ts'
import { isRecord } from '../../core/objects.ts'
import { toDuration, checkDuration } from '../../core/time/duration.ts'
import { isTime } from '../../core/time/instant.ts'
import type { WithoutTemporal } from '../../core/time/temporal.ts'
import { isTemporalDuration } from '../../core/time/temporal.ts'
import { InvalidOptionError } from '../../errors.ts'
import { readOption, STAMPED_OPTIONS } from './stamped-options.ts'
import type { Settings, StampedOptions } from './stamped-options.ts'

/**
 * Default options for the jobs of a queue. They apply where neither the call nor the kind sets
 * them.
 *
 * @example
 * ```ts
 * await mill.queues.set('mail', { retry: { failures: 3 }, timeout: '1m' })
 * ```
 */
export type QueueDefaults = Omit<StampedOptions, 'queue' | 'group' | 'cost'>

/** The defaults of a queue, as last read. Undefined if it has none. */
export type DefaultsOf = (queue: string) => Settings | undefined

export interface KnownDefaults {
  readonly defaultsOf: DefaultsOf
  /** Reads the defaults again if they are too old for an enqueue. Undefined if they are not. */
  fresh(): Promise<void> | undefined
  /** Only in a transaction: the defaults for one call that must not query it, because a cursor may occupy it. */
  outsideTransaction?(): KnownDefaults
}

const OPTIONS = STAMPED_OPTIONS.filter((option) => !['queue', 'group', 'cost'].includes(option))

/**
 * The JSON to store, with the options as passed, so that people can read it. Null if no option is set. Throws
 * `InvalidOptionError`.
 */
export function encodeDefaults(defaults: QueueDefaults): string | null {
  const raw = checkOptions('queues.set()', defaults, OPTIONS)
  const set = OPTIONS.filter((option) => raw[option] !== undefined)
  for (const option of set) readOption(option, raw[option])
  if (isTime(raw['expires'])) {
    throw new InvalidOptionError(
      'expires',
      raw['expires'],
      'for a queue, pass a duration from the enqueue. With a date, all later jobs would expire at once.',
    )
  }
  if (set.length === 0) return null
  return encodeJson(Object.fromEntries(set.map((option) => [option, withoutTemporal(raw[option])])))
}

/** The JSON of a `Temporal.Duration` is a string such as `'PT1H'`, which no reader accepts. */
function withoutTemporal(value: unknown): unknown {
  if (isTemporalDuration(value)) return toDuration(checkDuration('defaults', value, { zero: true }))
  if (!isRecord(value) || !isPlain(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([name, each]) => [name, withoutTemporal(each)]),
  )
}

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** Reads what was stored. An option that cannot be read is left out: another release may have written it. */
export function decodeDefaults(text: string): Settings {
  const stored = parseFields(text)
  const settings: Settings = {}
  for (const option of OPTIONS) {
    const value = stored[option]
    if (value !== undefined)
      Object.assign(
        settings,
        tryRead(() => readOption(option, withUnits(value))),
      )
  }
  return settings
}

/** The stored defaults, as they were passed. */
export function defaultsFrom(text: string): WithoutTemporal<QueueDefaults> {
  return parseFields(text)
}

/** Release 0.7.0 stored durations that are now refused as timestamps. They keep their meaning. */
function withUnits(value: unknown): unknown {
  if (typeof value === 'number') return toDuration(value)
  if (!isRecord(value)) return value
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, withUnits(each)]))
}

function tryRead<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
