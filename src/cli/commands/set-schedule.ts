import { Option } from 'commander'
import type { Command } from 'commander'
import { defineJob, typed } from '../../index.ts'
import type { CatchUp, ScheduleRecord } from '../../index.ts'
import { InvalidOptionError } from '../../errors.ts'
import { EXIT_OK } from '../exit-code.ts'
import { readJsonArgument } from '../input/json-input.ts'
import { runWithMill } from '../run-command.ts'
import {
  addGroupOptions,
  addRetryOptions,
  countOption,
  durationOption,
  priorityOption,
  retryOption,
} from '../input/values.ts'
import type { GroupFlags, RetryFlags } from '../input/values.ts'

/**
 * Adds `schedules set`. The command knows only the name of the kind, so the options of its definition
 * do not apply.
 */
export function addSetCommand(group: Command): void {
  addGroupOptions(addRetryOptions(group.command('set')))
    .description('create or change a schedule, which enqueues a job regularly')
    .argument('<schedule>')
    .argument('<kind>', 'the kind of its jobs')
    .argument('[json]', 'the input of its jobs; - reads it from standard input')
    .option('--cron <pattern>', "the cron pattern: '30 2 * * MON-FRI', or @daily")
    .option('--timezone <zone>', 'the time zone of the pattern: Europe/Berlin (default: UTC)')
    .addOption(
      new Option('--every <duration>', 'the interval: 10m').conflicts(['cron', 'timezone']),
    )
    .option('--catch-up <number>', 'how many missed fire times get a job, 0 for none (default: 1)')
    .option('--skip-overlap', 'skip a fire time while the previous job has not ended')
    .option('-q, --queue <name>', 'the queue of its jobs (default: default)')
    .option('--priority <0-9>', '0 runs first; or high, normal, low (default: normal)')
    .action(async (...[name, kind, json, flags, command]: Arguments) => {
      const options = {
        ...timingOf(flags),
        ...settingsOf(flags),
        kind: defineJob(kind, { input: typed<unknown>() }),
        input: await readJsonArgument(json),
      }
      await runWithMill(command, async (mill, { output }) => {
        const record = await mill.schedule(name, options)
        output.document(record, () => nextText(record))
        return EXIT_OK
      })
    })
}

/** Describes when the schedule fires next. */
export function nextText({ name, nextFireAt }: ScheduleRecord): string {
  return `${name} ${nextFireAt === null ? 'is paused' : `fires next at ${nextFireAt.toISOString()}`}`
}

type Arguments = readonly [
  name: string,
  kind: string,
  json: string | undefined,
  flags: ScheduleFlags,
  command: Command,
]

interface ScheduleFlags extends GroupFlags, RetryFlags {
  readonly cron?: string
  readonly timezone?: string
  readonly every?: string
  readonly catchUp?: string
  readonly skipOverlap?: boolean
  readonly queue?: string
  readonly priority?: string
}

function timingOf({ cron, timezone, every }: ScheduleFlags) {
  if (every !== undefined) return { every: durationOption('--every', every) }
  if (cron !== undefined) return { cron, timezone }
  throw new InvalidOptionError('--cron', cron, "pass --cron, like '0 6 * * *', or --every 10m.")
}

function settingsOf({
  catchUp,
  skipOverlap,
  queue,
  group,
  cost,
  priority,
  ...limits
}: ScheduleFlags) {
  return {
    catchUp: catchUp === undefined ? undefined : catchUpOf(catchUp),
    overlap: skipOverlap === true ? ('skip' as const) : undefined,
    queue,
    group,
    cost,
    priority: priority === undefined ? undefined : priorityOption('--priority', priority),
    retry: retryOption(limits),
  }
}

function catchUpOf(text: string): CatchUp {
  const all = countOption('--catch-up', text, 0)
  return all === 0 ? 'skip' : { all }
}
