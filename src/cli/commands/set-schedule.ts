import { Option } from 'commander'
import type { Command } from 'commander'
import { storedOptionsOf } from '../../core/contracts/stored-options.ts'
import { missingOverlapText } from '../../core/format/missing-overlap.ts'
import { refusalCodeOf } from '../../core/refusal.ts'
import { daysIn, monthsIn } from '../../core/time/duration.ts'
import { ifPermitted } from '../../dashboard/published-kind.ts'
import type { CatchUp, ScheduleRecord } from '../../index.ts'
import { InvalidOptionError } from '../../errors.ts'
import { DECLARED_HELP, resolveKind, warnAboutDropped } from '../input/declared.ts'
import { addDecisionOptions, decisionFromFlags } from '../input/decision-options.ts'
import type { DecisionFlags } from '../input/decision-options.ts'
import { printWarning } from '../input/option-warnings.ts'
import { runWithJson } from '../run-command.ts'
import {
  addGroupOptions,
  addRetryOptions,
  countOption,
  durationOption,
  instantOption,
} from '../input/values.ts'
import { enqueueOptions } from './enqueue.ts'
import type { EnqueueFlags } from './enqueue.ts'

export function addSetCommand(group: Command): void {
  addGroupOptions(addRetryOptions(addDecisionOptions(group.command('set'))))
    .description('create or change a schedule, which enqueues a job regularly')
    .argument('<schedule>')
    .argument('<kind>', 'the kind of its jobs')
    .argument('[json]', 'the input of its jobs; - reads it from standard input')
    .option('--cron <pattern>', "the cron pattern: '30 2 * * MON-FRI', or @daily")
    .option(
      '--timezone <zone>',
      'the time zone of the pattern, days, weeks or months: Europe/Berlin (default: UTC)',
    )
    .addOption(new Option('--every <duration>', 'the interval: 10m, 2w or 1mo').conflicts('cron'))
    .option('--end-at <time>', 'the last time that may get a job: 2030-12-31T23:59Z')
    .option('--max-jobs <number>', 'end the schedule after it has created this many jobs')
    .option('--catch-up <number>', 'how many missed fire times get a job, 0 for none (default: 1)')
    .option('--skip-overlap', 'skip a fire time while the previous job has not ended')
    .option('--no-skip-overlap', 'do not skip it; a frequent schedule needs one of the two')
    .option('--declared', DECLARED_HELP)
    .option('-q, --queue <name>', 'the queue of its jobs (default: default)')
    .option('--priority <0-9>', '0 runs first; or high, normal, low (default: normal)')
    .option('--expires <duration>', 'expire a job if it has not started within this duration: 1h')
    .option('--timeout <duration>', 'how long a run may take (default: that of the kind)')
    .option('--dedup-key <key>', 'the dedup key of its jobs')
    .addOption(
      new Option('--dedup-scope <scope>', 'which jobs count as duplicates').choices([
        'pending',
        'live',
      ]),
    )
    .action(async (...[name, kind, json, flags, command]: Arguments) => {
      const options = jobOptionsOf(flags)
      const settings = { ...timingOf(flags), ...settingsOf(flags), ...options }
      const call = { kind, options, isDeclared: flags.declared === true, isSchedule: true }
      await runWithJson(command, json, async (mill, input, { output }) => {
        const resolved = await resolveKind(mill, call)
        const stored = storedOptionsOf(mill)
        const before = await ifPermitted(stored.ofSchedule(name))
        const { record } = await mill.decisions
          .record({ what: 'set-schedule', name, ...decisionFromFlags(flags) }, async () => ({
            record: await mill.schedule(name, { ...settings, kind: resolved.kind, input }),
            applied: 1,
          }))
          .catch((error: unknown) => withOverlapFlags(error, name))
        for (const warning of resolved.warnings) printWarning(warning)
        // The schedule is written, so the command must not fail any more.
        const after = before && (await stored.ofSchedule(name).catch(() => null))
        // An interval of hours needs no time zone. Days without one no longer keep their local time.
        const passed = {
          ...settings,
          catchUp: flags.catchUp,
          timezone: flags.timezone ?? (daysIn(flags.every) === undefined ? record.everyMs : null),
        }
        warnAboutDropped({ ...call, record: resolved.record }, { name, before, after, passed })
        output.line(record, () => nextText(record))
      })
    })
}

/** The client's error names the option, and this one the flags. */
function withOverlapFlags(error: unknown, schedule: string): never {
  if (refusalCodeOf(error) !== 'missing-overlap') throw error
  const text = missingOverlapText(schedule, { skip: '--skip-overlap', allow: '--no-skip-overlap' })
  throw new InvalidOptionError('--skip-overlap', undefined, text)
}

/** Describes when the schedule fires next. */
export function nextText({ name, nextFireAt, ended }: ScheduleRecord): string {
  if (ended) return `${name} has ended`
  return `${name} ${nextFireAt === null ? 'is paused' : `fires next at ${nextFireAt.toISOString()}`}`
}

type Arguments = readonly [
  name: string,
  kind: string,
  json: string | undefined,
  flags: ScheduleFlags,
  command: Command,
]

interface ScheduleFlags extends EnqueueFlags, DecisionFlags {
  readonly dedupScope?: 'pending' | 'live'
  readonly cron?: string
  readonly timezone?: string
  readonly every?: string
  readonly endAt?: string
  readonly maxJobs?: string
  readonly catchUp?: string
  readonly skipOverlap?: boolean
}

function timingOf({ cron, timezone, every }: ScheduleFlags) {
  if (monthsIn(every) !== undefined) return { cron: `@every ${every}`, timezone }
  if (every !== undefined) {
    if (timezone === undefined) return { every: durationOption('--every', every) }
    if (daysIn(every) !== undefined) return { cron: `@every ${every}`, timezone }
    throw new InvalidOptionError(
      '--timezone',
      timezone,
      'it applies only to --cron, and to --every in days, weeks or months, like 2d. For real time, leave it out.',
    )
  }
  if (cron !== undefined) return { cron, timezone }
  throw new InvalidOptionError('--cron', cron, "pass --cron, like '0 6 * * *', or --every 10m.")
}

function settingsOf({ endAt, maxJobs, catchUp, skipOverlap }: ScheduleFlags) {
  return {
    endAt: endAt === undefined ? undefined : instantOption('--end-at', endAt),
    maxJobs: maxJobs === undefined ? undefined : countOption('--max-jobs', maxJobs, 1),
    catchUp: catchUp === undefined ? undefined : catchUpOf(catchUp),
    overlap:
      skipOverlap === undefined ? undefined : skipOverlap ? ('skip' as const) : ('allow' as const),
  }
}

function jobOptionsOf(flags: ScheduleFlags) {
  const { queue, group, cost, priority, retry, timeout, dedup } = enqueueOptions(flags)
  const expires =
    flags.expires === undefined ? undefined : durationOption('--expires', flags.expires)
  const { dedupKey: key, dedupScope: scope } = flags
  return {
    queue,
    group,
    cost,
    priority,
    retry,
    timeout,
    dedup: dedup === undefined ? undefined : { key, scope },
    expires,
  }
}

function catchUpOf(text: string): CatchUp {
  const all = countOption('--catch-up', text, 0)
  if (all === 0) return 'skip'
  return all === 1 ? 'last' : { all }
}
