import { Option } from 'commander'
import type { Command } from 'commander'
import { InvalidOptionError } from '../../errors.ts'
import type { CountedRate, Limits, Rate, Turns } from '../../index.ts'
import { integerOption, parseDuration } from './values.ts'
import {
  MAX_CONCURRENCY,
  MAX_COUNT,
  MAX_PERIOD_MS,
  MIN_PERIOD_MS,
} from '../../core/limit-bounds.ts'

export interface LimitFlags {
  readonly concurrency?: string
  readonly rate?: string
  readonly burst?: string
  readonly groupConcurrency?: string
  readonly groupRate?: string
  readonly groupBurst?: string
  readonly rates?: string
  readonly groupRates?: string
  readonly counts?: string
  readonly groupCounts?: string
  readonly priorityFirst?: string
  readonly turnsBy?: string
}

export function addLimitOptions(command: Command): Command {
  return command
    .option('--concurrency <number>', 'how many jobs may run concurrently, across all workers')
    .option('--rate <count/period>', 'how many jobs may start in a period: 100/min, 5/s, 20/10s')
    .option('--burst <number>', 'with --rate: how many may start together (default: spread evenly)')
    .option('--rates <list>', 'several rates: "500 runs/1m, 90000 cost/1m burst 9000"')
    .addOption(
      perGroupOption('--counts <unit>', 'what the limits count: runs, or jobs until they end'),
    )
    .addOption(perGroupOption('--group-concurrency <number>', '--concurrency for each group'))
    .addOption(perGroupOption('--group-rate <count/period>', '--rate for each group'))
    .addOption(perGroupOption('--group-burst <number>', '--burst for --group-rate'))
    .addOption(perGroupOption('--group-rates <list>', '--rates for each group'))
    .addOption(perGroupOption('--group-counts <unit>', '--counts for the limits of each group'))
    .addOption(
      perGroupOption('--priority-first <boolean>', 'whether priorities apply across all groups'),
    )
    .addOption(perGroupOption('--turns-by <unit>', 'what groups get equal shares of: runs or cost'))
}

function perGroupOption(flags: string, description: string): Option {
  return new Option(flags, description).conflicts('group')
}

/** A member that is absent keeps its override. One that is undefined loses it. */
export interface LimitChanges {
  readonly own: Limits
  readonly perGroup: Limits
  readonly turns: Turns
}

export function changesFromFlags(flags: LimitFlags): LimitChanges {
  const { groupConcurrency: concurrency, groupRate: rate, groupBurst: burst } = flags
  return {
    own: limitsOf('--', flags),
    perGroup: limitsOf('--group-', {
      concurrency,
      rate,
      burst,
      rates: flags.groupRates,
      counts: flags.groupCounts,
    }),
    turns: turnsOf(flags),
  }
}

type LimitTexts = { readonly [Name in keyof Limits | 'burst']?: string | undefined }

const KEYWORDS: ReadonlyMap<string, null | undefined> = new Map([
  ['none', null],
  ['default', undefined],
])
const KEYWORD_HINT = 'Or pass none for no limit, or default to remove the override.'

// `queues.limit` checks the same ranges. Here the error names the flag and needs no database.
function limitsOf(prefix: string, { concurrency, rate, burst, rates, counts }: LimitTexts): Limits {
  if (burst !== undefined && (rate === undefined || KEYWORDS.has(rate))) {
    const rule = `it is part of a rate. Pass that too, like ${prefix}rate 100/1m. The burst of --rate is --burst, and that of --group-rate is --group-burst.`
    throw new InvalidOptionError(`${prefix}burst`, burst, rule)
  }
  return {
    ...(concurrency !== undefined && { concurrency: concurrencyOf(prefix, concurrency) }),
    ...(rate !== undefined && { rate: rateOf(prefix, rate, burst) }),
    ...(rates !== undefined && { rates: ratesOf(`${prefix}rates`, rates) }),
    ...(counts !== undefined && {
      counts: choiceOf(`${prefix}counts`, counts, { runs: 'runs', jobs: 'jobs' }),
    }),
  }
}

function turnsOf({ priorityFirst, turnsBy }: LimitFlags): Turns {
  return {
    ...(priorityFirst !== undefined && {
      priorityFirst: choiceOf('--priority-first', priorityFirst, { true: true, false: false }),
    }),
    ...(turnsBy !== undefined && {
      by: choiceOf('--turns-by', turnsBy, { runs: 'runs', cost: 'cost' }),
    }),
  }
}

function choiceOf<const T>(
  option: string,
  text: string,
  choices: Readonly<Record<string, T>>,
): T | undefined {
  if (Object.hasOwn(choices, text)) return choices[text]
  if (text === 'default') return undefined
  throw new InvalidOptionError(
    option,
    text,
    `expected ${Object.keys(choices).join(' or ')}, or default to remove the override.`,
  )
}

/** Reads the notation that the command prints. */
function ratesOf(option: string, text: string): Limits['rates'] {
  if (KEYWORDS.has(text)) return KEYWORDS.get(text)
  return text.split(',').map((item): CountedRate => {
    const [, count, unit, period, burst] =
      /^(\d+) ?(runs|cost)\/(\S+)(?: burst (\S+))?$/.exec(item.trim()) ?? []
    if (count === undefined) {
      const rule = `expected rates separated by commas, each with the unit runs or cost, like "500 runs/1m, 90000 cost/1m burst 9000". ${KEYWORD_HINT}`
      throw new InvalidOptionError(option, text, rule)
    }
    const rate = withBurst(option, parseRate(option, `${count}/${period}`), burst)
    return { ...rate, counts: unit === 'cost' ? 'cost' : 'runs' }
  })
}

function concurrencyOf(prefix: string, text: string): Limits['concurrency'] {
  if (KEYWORDS.has(text)) return KEYWORDS.get(text)
  const hint = text === '0' ? 'To run no jobs, use "millrace queues pause".' : KEYWORD_HINT
  return integerOption(`${prefix}concurrency`, text, { max: MAX_CONCURRENCY, hint })
}

function rateOf(prefix: string, text: string, burst: string | undefined): Limits['rate'] {
  if (KEYWORDS.has(text)) return KEYWORDS.get(text)
  return withBurst(`${prefix}burst`, parseRate(`${prefix}rate`, text), burst)
}

function withBurst(option: string, rate: Rate, burst: string | undefined): Rate {
  if (burst === undefined) return rate
  const range = { max: rate.limit, hint: 'A burst cannot exceed the count of its rate.' }
  return { ...rate, burst: integerOption(option, burst, range) }
}

function parseRate(option: string, text: string): Rate {
  const [, count, period = ''] = /^(\d+)\/(.+)$/.exec(text) ?? []
  const limit = Number(count)
  const per = parseDuration(/^[a-z]+$/.test(period) ? `1${period}` : period) ?? 0
  if (limit >= 1 && limit <= MAX_COUNT && per >= MIN_PERIOD_MS && per <= MAX_PERIOD_MS)
    return { limit, per }
  throw new InvalidOptionError(
    option,
    text,
    `expected a count from 1 to ${MAX_COUNT} and a period from 100ms to 1d, like 100/1m. ${KEYWORD_HINT}`,
  )
}
