import type { Command } from 'commander'
import type { DeadReason, ErrorKey, JobFilter, JobState, Waiting } from '../../index.ts'
import { InvalidOptionError } from '../../errors.ts'
import { collectGroups, collectValues, instantOption } from './values.ts'
import { jsonOption } from './json-input.ts'

/** The options that select jobs. All commands that take a filter have them. */
export interface FilterFlags extends ErrorFlags {
  readonly kind?: readonly string[]
  readonly queue?: readonly string[]
  readonly group?: readonly string[]
  readonly state?: readonly string[]
  readonly waiting?: readonly string[]
  readonly createdAfter?: string
  readonly createdBefore?: string
  readonly finishedAfter?: string
  readonly finishedBefore?: string
  readonly failedAfter?: string
  readonly cause?: readonly string[]
  readonly unacknowledged?: boolean
  readonly dedupKey?: string
  readonly schedule?: string
  readonly parent?: string
  readonly text?: string
  readonly input?: string
  readonly id?: readonly string[]
}

export function addFilterOptions(command: Command): Command {
  command.option('-k, --kind <name>', 'only this kind; repeatable', collectValues)
  return addFilterOptionsExceptKind(command)
}

export function addFilterOptionsExceptKind(command: Command): Command {
  command
    .option('-q, --queue <name>', 'only this queue; repeatable', collectValues)
    .option('--group <name>', 'only this group; repeatable', collectGroups)
    .option('--state <state>', `only this state; repeatable: ${STATES.join(', ')}`, collectValues)
    .option(
      '--waiting <why>',
      `only pending jobs that wait for this reason; repeatable: ${WAITING.join(', ')}`,
      collectValues,
    )
    .option('--created-after <time>', 'only jobs enqueued after this time')
    .option('--created-before <time>', 'only jobs enqueued before this time')
    .option('--finished-after <time>', 'only jobs that ended after this time')
    .option('--finished-before <time>', 'only jobs that ended before this time')
    .option('--failed-after <time>', 'only jobs with a run that failed after this time')
    .option(
      '--cause <cause>',
      `only dead jobs with this cause; repeatable: ${REASONS.join(', ')}`,
      collectValues,
    )
    .option('--unacknowledged', 'only dead jobs that are not acknowledged')
    .option('--dedup-key <key>', 'only jobs with this dedup key')
    .option('--schedule <name>', 'only jobs of this schedule')
    .option('--parent <id>', 'only the child jobs of this workflow')
    .option('--text <text>', 'only jobs with this text in their input')
    .option('--input <json>', `only jobs whose input contains this: '{"customerId":7}'`)
    .option('--id <id>', 'only this job; repeatable', collectValues)
  return addErrorOptions(command)
}

export function filterFromFlags(flags: FilterFlags): JobFilter {
  const filter: { [F in keyof JobFilter]: JobFilter[F] | undefined } = {
    kind: flags.kind,
    queue: flags.queue,
    group: flags.group,
    state: flags.state?.map((text) => parseChoice('--state', text, STATES)),
    waiting: flags.waiting?.map((text) => parseChoice('--waiting', text, WAITING)),
    createdAfter: instantOf('--created-after', flags.createdAfter),
    createdBefore: instantOf('--created-before', flags.createdBefore),
    finishedAfter: instantOf('--finished-after', flags.finishedAfter),
    finishedBefore: instantOf('--finished-before', flags.finishedBefore),
    failedAfter: instantOf('--failed-after', flags.failedAfter),
    cause: flags.cause?.map((text) => parseChoice('--cause', text, REASONS)),
    acknowledged: flags.unacknowledged === true ? false : undefined,
    dedupKey: flags.dedupKey,
    schedule: flags.schedule,
    parent: flags.parent,
    text: flags.text,
    input: flags.input === undefined ? undefined : jsonOption('--input', flags.input),
    id: flags.id,
    error: parseErrorKey(flags),
  }
  return Object.fromEntries(Object.entries(filter).filter(([, value]) => value !== undefined))
}

export interface ErrorFlags {
  readonly error?: string
  readonly errorStatus?: string
  readonly errorCode?: string
  readonly byCause?: boolean
}

export function addErrorOptions(command: Command): Command {
  return command
    .option(
      '--error <error>',
      'only dead jobs with this error, as "jobs failures" prints it: "TypeError: no card #"',
    )
    .option('--error-status <status>', 'with --error: only errors with this HTTP status, or "none"')
    .option('--error-code <code>', 'with --error: only errors with this code, or "none"')
    .option('--by-cause', 'with --error: also workflows that died of it in a step or child job')
}

/** The name of an error ends at the first colon. */
export function parseErrorKey(flags: ErrorFlags): ErrorKey | undefined {
  const { error, errorStatus, errorCode, byCause } = flags
  if (error === undefined) {
    if (byCause === true) throw new InvalidOptionError('--by-cause', true, 'pass --error with it.')
    if (errorStatus === undefined && errorCode === undefined) return undefined
    const flag = errorStatus === undefined ? '--error-code' : '--error-status'
    throw new InvalidOptionError(flag, errorStatus ?? errorCode, 'pass --error with it.')
  }
  const [name = '', ...message] = error.split(': ')
  return {
    name: name.replace(/:$/, ''),
    message: message.join(': '),
    status: errorStatus === undefined ? undefined : parseStatus(errorStatus),
    code: errorCode === 'none' ? null : errorCode,
    byCause,
  }
}

function parseStatus(text: string): number | null {
  if (text === 'none') return null
  if (/^[1-5]\d\d$/.test(text)) return Number(text)
  throw new InvalidOptionError('--error-status', text, 'expected a status such as 503, or none.')
}

const STATES: readonly JobState[] = ['pending', 'running', 'completed', 'dead', 'cancelled']
const REASONS: readonly DeadReason[] = ['failed', 'gave-up', 'expired', 'undecodable']
const WAITING: readonly Waiting[] = [
  'due',
  'scheduled',
  'retrying',
  'paused',
  'suspended',
  'refused',
]

function instantOf(option: string, text: string | undefined): Date | undefined {
  return text === undefined ? undefined : instantOption(option, text)
}

function parseChoice<T extends string>(option: string, text: string, choices: readonly T[]): T {
  const choice = choices.find((each) => each === text)
  if (choice !== undefined) return choice
  throw new InvalidOptionError(option, text, `expected one of ${choices.join(', ')}.`)
}
