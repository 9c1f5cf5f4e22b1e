import { Cron } from 'croner'
import { InvalidOptionError } from '../../errors.ts'
import { describeCronError } from './cron-errors.ts'
import { CRON_NAMES, fieldsOf } from './cron-names.ts'
import { withClosedSteps } from './cron-steps.ts'

/**
 * A cron pattern, parsed by croner. It works with wall-clock times, which know no time zone and no
 * clock changes; `wall-clock.ts` turns them into instants. A wall time is a number: the
 * milliseconds since the epoch if it were UTC.
 */
export interface CronPattern {
  /** Whether the pattern has all 24 hours. Then it follows real time where clocks change. */
  readonly isHourly: boolean
  /** The next wall time after this one. Null if there is none. */
  after(wall: number): number | null
  /** The last wall time before this one. */
  before(wall: number): number | null
}

/** Parses a pattern that was checked before. Throws the errors of croner. */
export function cronPattern(text: string): CronPattern {
  const cached = patterns.get(text)
  if (cached !== undefined) return cached
  const cron = parse(text)
  const created: CronPattern = {
    isHourly: isHourly(text),
    after: (wall) => cron.nextRun(new Date(wall))?.getTime() ?? null,
    before: (wall) => {
      // Croner works with whole seconds. Rounded up, so that a time in the second of `wall` counts
      // too.
      const second = Math.ceil(wall / SECOND) * SECOND
      return cron.previousRuns(1, new Date(second))[0]?.getTime() ?? null
    },
  }
  if (patterns.size >= MAX_CACHE_SIZE) patterns.clear()
  patterns.set(text, created)
  return created
}

/**
 * Checks a pattern from a user, and returns the text to store. The length is limited first, so that
 * bad input cannot take long. Throws `InvalidOptionError`.
 */
export function checkCron(value: unknown): string {
  if (typeof value !== 'string') throw invalidCronError(value, 'expected a string. ')
  if (value.length > MAX_PATTERN_LENGTH)
    throw invalidCronError(value, `it is longer than ${MAX_PATTERN_LENGTH} characters. `)
  const fields = fieldsOf(value)
  if (fields[0]?.startsWith('@') === true)
    throw invalidCronError(value, `the supported names are ${CRON_NAMES}. `)
  const count = fields.length
  if (count !== 5 && count !== 6) throw invalidCronError(value, `it has ${count} fields. `)
  const pattern = parseOrThrow(value)
  const first = pattern.after(REFERENCE_TIME)
  if (first === null) throw invalidCronError(value, 'no date matches it, so it would never fire. ')
  if (firesEachSecond(pattern)) {
    throw new InvalidOptionError(
      'cron',
      value,
      "it fires in every second. For each minute leave the first field out; if you mean each second, write every: '1s'.",
    )
  }
  // Workers of earlier releases fire the stored pattern too, and cannot parse `5/10`.
  const closed = withClosedSteps(fields).join(' ')
  return closed === fields.join(' ') ? value : closed
}

const SECOND = 1_000
const MAX_PATTERN_LENGTH = 1_000
const MAX_CACHE_SIZE = 500
// 2024-01-01T00:00:00Z. A fixed date, because whether a pattern ever fires does not depend on the
// present.
const REFERENCE_TIME = 1_704_067_200_000
// To see whether a pattern fires each second, it is tried at 500 times that are a day, an hour, a
// minute and seven seconds apart. They cover every hour, minute, second, weekday and month.
const PROBE_STEP_MS = 90_067_000
const PROBE_COUNT = 500
const GRAMMAR =
  "Write 5 fields (minute hour day month weekday), or 6 with seconds first, like '30 2 * * MON-FRI'."

const patterns = new Map<string, CronPattern>()

function parseOrThrow(text: string): CronPattern {
  try {
    return cronPattern(text)
  } catch (cause) {
    const problem = describeCronError(fieldsOf(text), canParse)
    throw invalidCronError(
      text,
      `it cannot be parsed${problem === undefined ? '' : `: ${problem}`}. `,
      cause,
    )
  }
}

function canParse(text: string): boolean {
  try {
    parse(text)
    return true
  } catch {
    return false
  }
}

function parse(text: string): Cron {
  const fields = withClosedSteps(fieldsOf(text)).join(' ')
  return new Cron(fields, { timezone: 'UTC', mode: '5-or-6-parts', paused: true })
}

/** Whether the hour field allows all hours, in whatever form it is written. */
function isHourly(text: string): boolean {
  const hours = fieldsOf(text).at(-4) ?? '*'
  const runs = parse(`0 ${hours} * * *`).nextRuns(24, new Date(REFERENCE_TIME))
  const [first, last] = [runs[0], runs[23]]
  if (first === undefined || last === undefined) return false
  return last.getTime() - first.getTime() === 23 * 3_600 * SECOND
}

function firesEachSecond(pattern: CronPattern): boolean {
  for (let step = 0; step < PROBE_COUNT; step += 1) {
    const wall = REFERENCE_TIME + step * PROBE_STEP_MS
    if (pattern.after(wall) !== wall + SECOND) return false
  }
  return true
}

function invalidCronError(value: unknown, why: string, cause?: unknown): InvalidOptionError {
  return new InvalidOptionError('cron', value, { text: why + GRAMMAR, cause })
}
