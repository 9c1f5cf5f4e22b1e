import type { Command } from 'commander'
import { durationOption, instantOption, priorityOption } from '../../input/values.ts'
import type { Changed, Ids, JobFilter, Mill, StepOptions, Reschedule } from '../../../index.ts'
import { InvalidOptionError } from '../../../errors.ts'
import { DONE, NO } from '../../exit-code.ts'
import type { ExitCode } from '../../exit-code.ts'
import { addFilterOptions, filterOf } from '../../input/job-filter.ts'
import type { FilterFlags } from '../../input/job-filter.ts'
import type { Output } from '../../output/output.ts'
import { runWithMill } from '../../run-command.ts'

/**
 * The common parts of the commands that change jobs: selecting jobs by ids or by a filter, the dry
 * run, and the output.
 */
export interface ChangeFlags extends FilterFlags {
  readonly by?: string
  readonly why?: string
  readonly dryRun?: boolean
}

export function addChangeOptions(command: Command): Command {
  return addFilterOptions(
    command.argument('[ids...]', 'job ids; or select jobs with the filter options'),
  )
    .option('--by <name>', 'who makes the change; it is recorded')
    .option('--why <text>', 'the reason; it is recorded')
    .option('--dry-run', 'only count the jobs')
}

export interface JobChange {
  /** The start of the output, before the numbers: `rescheduled`. */
  readonly done: string
  readonly apply: (mill: Mill, which: Ids | JobFilter, options: StepOptions) => Promise<Changed>
  /** Does a dry run and prints its details. False: the user declined. */
  readonly confirm?: (mill: Mill, which: Ids | JobFilter, output: Output) => Promise<boolean>
}

/** Exits with 1 if ids were passed and no job was changed. */
export function runChange(
  command: Command,
  { ids, given }: { readonly ids: readonly string[]; readonly given: ChangeFlags },
  change: JobChange,
): Promise<void> {
  const which = chosenJobs(ids, given)
  const isDry = given.dryRun === true
  return runWithMill(command, async (mill, { output }) => {
    const { by, why } = given
    const options = { by, why, dryRun: isDry, onProgress: progressOn(output) }
    if ((await change.confirm?.(mill, which, output)) === false) return NO
    const changed = await change.apply(mill, which, options)
    printChanged(output, changed, isDry ? null : change.done)
    return exitCodeFor(changed, { isDry, areNamed: ids.length > 0 })
  })
}

/** Prints how many jobs matched and how many were changed. `done` is null for a dry run. */
export function printChanged(output: Output, changed: Changed, done: string | null): void {
  const { matched, applied } = changed
  output.document(changed, () =>
    done === null ? `${matched} matched, none changed` : `${done} ${applied} of ${matched}`,
  )
}

/** Prints the progress if the change takes several steps. */
export function progressOn(output: Output): (done: number) => void {
  let chunks = 0
  return (done) => {
    chunks += 1
    if (chunks > 1) output.remark(`${done} so far`)
  }
}

function exitCodeFor(
  { matched, applied }: Changed,
  { isDry, areNamed }: { readonly isDry: boolean; readonly areNamed: boolean },
): ExitCode {
  return areNamed && (isDry ? matched : applied) === 0 ? NO : DONE
}

function chosenJobs(ids: readonly string[], given: ChangeFlags): Ids | JobFilter {
  const filter = filterOf(given)
  const isFiltered = Object.keys(filter).length > 0
  if (ids.length > 0 && isFiltered) {
    throw new InvalidOptionError('ids', ids, 'pass either ids, or options like --kind, not both.')
  }
  if (ids.length === 0 && !isFiltered) {
    throw new InvalidOptionError(
      'ids',
      ids,
      'specify which jobs: pass ids, or --kind, --queue, --state and so on.',
    )
  }
  return isFiltered ? filter : ids
}

export function addCancelCommand(group: Command): void {
  addChangeOptions(group.command('cancel'))
    .description('cancel pending jobs, and ask running ones to stop')
    .option('--force', 'end running jobs at once')
    .action((ids: readonly string[], given: CancelFlags, command: Command) =>
      runChange(
        command,
        { ids, given },
        {
          done: 'cancelled, or asked to stop:',
          apply: (mill, which, options) =>
            mill.jobs.cancel(which, { ...options, force: given.force }),
        },
      ),
    )
}

interface CancelFlags extends ChangeFlags {
  readonly force?: boolean
}

export function addRescheduleCommand(group: Command): void {
  addChangeOptions(group.command('reschedule'))
    .description('change when pending jobs start, or their priority')
    .option('--at <time>', 'start at this time: 2030-01-31T12:00:00Z; a past time means now')
    .option('--delay <duration>', 'start after this time: 30s, 5m; 0s is now')
    .option('--priority <0-9>', '0 is first; or high, normal, low')
    .action((ids: readonly string[], given: RescheduleFlags, command: Command) => {
      const to = rescheduleOf(given)
      return runChange(
        command,
        { ids, given },
        {
          done: 'rescheduled',
          apply: (mill, which, options) => mill.jobs.reschedule(which, to, options),
        },
      )
    })
}

interface RescheduleFlags extends ChangeFlags {
  readonly at?: string
  readonly delay?: string
  readonly priority?: string
}

function rescheduleOf({ at, delay, priority }: RescheduleFlags): Reschedule {
  return {
    at: at === undefined ? undefined : instantOption('--at', at),
    delay: delay === undefined ? undefined : durationOption('--delay', delay),
    priority: priority === undefined ? undefined : priorityOption('--priority', priority),
  }
}
