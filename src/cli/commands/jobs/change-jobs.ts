import type { Command } from 'commander'
import { durationOption, instantOption, priorityOption } from '../../input/values.ts'
import type {
  Changed,
  Ids,
  JobDecision,
  JobFilter,
  Mill,
  StepOptions,
  Reschedule,
} from '../../../index.ts'
import { isId } from '../../../core/id.ts'
import { InvalidOptionError } from '../../../errors.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../../exit-code.ts'
import type { ExitCode } from '../../exit-code.ts'
import { decisionFromFlags } from '../../input/decision-options.ts'
import { addFilterOptions, filterFromFlags } from '../../input/job-filter.ts'
import type { FilterFlags } from '../../input/job-filter.ts'
import type { Output } from '../../output/output.ts'
import { runWithMill } from '../../run-command.ts'
import type { DecisionFlags } from '../../input/decision-options.ts'

/**
 * The common parts of the commands that change jobs: selecting jobs by ids or by a filter, the dry
 * run, and the output.
 */
export interface ChangeFlags extends FilterFlags, DecisionFlags {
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

export interface JobChange<Result extends Changed = Changed> {
  /** The start of the output, before the numbers: `rescheduled`. */
  readonly label: string
  /** Its type in the audit log. Omitted if `apply` records the change itself. */
  readonly what?: JobDecision['what']
  /** The new values, for the audit log. */
  readonly after?: JobDecision['after']
  readonly apply: (mill: Mill, selection: Ids | JobFilter, options: StepOptions) => Promise<Result>
  /** Prints the details of the result. Returns an exit code to override the usual one. */
  readonly report?: (result: Result, output: Output) => ExitCode | undefined
  /** Does a dry run and prints its details. False: the user declined. */
  readonly confirm?: (mill: Mill, selection: Ids | JobFilter, output: Output) => Promise<boolean>
}

/** Exits with 1 if ids were passed and no job was changed. */
export function runChange<Result extends Changed>(
  command: Command,
  ids: readonly string[],
  { flags, ...change }: JobChange<Result> & { readonly flags: ChangeFlags },
): Promise<void> {
  const selection = selectJobs(ids, flags, command.name())
  const isDryRun = flags.dryRun === true
  return runWithMill(command, async (mill, { output }) => {
    const { by, why } = flags
    const options = { by, why, dryRun: isDryRun, onProgress: createProgressReporter(output) }
    if ((await change.confirm?.(mill, selection, output)) === false) return EXIT_NEGATIVE
    const { what, after } = change
    const apply = (): Promise<Result> => change.apply(mill, selection, options)
    const changed = await (what === undefined || isDryRun
      ? apply()
      : mill.decisions.record(
          { what, after, ...subjectOf(ids, flags), ...decisionFromFlags(flags) },
          apply,
        ))
    printChanged(output, changed, isDryRun ? null : change.label)
    const isUnchanged = ids.length > 0 && (isDryRun ? changed.matched : changed.applied) === 0
    return change.report?.(changed, output) ?? (isUnchanged ? EXIT_NEGATIVE : EXIT_OK)
  })
}

/** Other parts of the selection may contain personal data, so they are not recorded. */
function subjectOf(
  ids: readonly string[],
  { kind = [] }: FilterFlags,
): Pick<JobDecision, 'kind' | 'jobId'> {
  return {
    kind: kind.length === 1 ? kind[0] : undefined,
    jobId: ids.length === 1 ? ids.find((id) => isId(id)) : undefined,
  }
}

/** Prints how many jobs matched and how many were changed. `label` is null for a dry run. */
export function printChanged(output: Output, changed: Changed, label: string | null): void {
  const { matched, applied } = changed
  output.document(changed, () =>
    label === null ? `${matched} matched, none changed` : `${label} ${applied} of ${matched}`,
  )
}

/** Prints the progress if the change takes several steps. */
export function createProgressReporter(output: Output): (done: number) => void {
  let chunks = 0
  return (done) => {
    chunks += 1
    if (chunks > 1) output.info(`${done} so far`)
  }
}

function selectJobs(ids: readonly string[], flags: ChangeFlags, command: string): Ids | JobFilter {
  const filter = filterFromFlags(flags)
  const isFiltered = Object.keys(filter).length > 0
  if (ids.length > 0 && isFiltered) {
    const isMove = command === 'reschedule' && flags.queue !== undefined
    const hint = isMove ? ' To move them, pass --to-queue.' : ''
    const rule = `pass either ids, or options like --kind, not both.${hint}`
    throw new InvalidOptionError('ids', ids, rule)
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
    .description('cancel pending jobs, and request cancellation of running ones')
    .option('--force', 'cancel running jobs immediately')
    .action((ids: readonly string[], flags: CancelFlags, command: Command) =>
      runChange(command, ids, {
        flags,
        label: 'cancelled, or asked to stop:',
        what: flags.force === true ? 'force-cancel-jobs' : 'cancel-jobs',
        apply: (mill, selection, options) =>
          mill.jobs.cancel(selection, { ...options, force: flags.force }),
      }),
    )
}

interface CancelFlags extends ChangeFlags {
  readonly force?: boolean
}

export function addAcknowledgeCommand(group: Command): void {
  addChangeOptions(group.command('acknowledge'))
    .description('mark dead jobs as seen, so that the finding jobs-died no longer counts them')
    .action((ids: readonly string[], flags: ChangeFlags, command: Command) =>
      runChange(command, ids, {
        flags: { ...flags, ...decisionFromFlags(flags) },
        label: 'acknowledged',
        apply: (mill, selection, options) => mill.jobs.acknowledge(selection, options),
        report({ matched, applied }, output) {
          if (flags.dryRun !== true && applied < matched) output.info(NOT_ACKNOWLEDGED)
          return undefined
        },
      }),
    )
}

const NOT_ACKNOWLEDGED =
  'The others were acknowledged before, or were not dead when the command started.'

export function addRescheduleCommand(group: Command): void {
  addChangeOptions(group.command('reschedule'))
    .description('change when pending jobs start, their priority or their queue')
    .option('--at <time>', 'start at this time: 2030-01-31T12:00:00Z; a past time means now')
    .option('--delay <duration>', 'start after this delay: 30s, 5m; 0s is now')
    .option('--priority <0-9>', '0 runs first; or high, normal, low')
    .option('--to-queue <name>', 'move them to this queue; they keep their group')
    .action((ids: readonly string[], flags: RescheduleFlags, command: Command) => {
      const to = rescheduleOf(flags)
      return runChange(command, ids, {
        flags,
        label: 'rescheduled',
        what: 'reschedule-jobs',
        after: { ...to },
        apply: (mill, selection, options) => mill.jobs.reschedule(selection, to, options),
      })
    })
}

interface RescheduleFlags extends ChangeFlags {
  readonly at?: string
  readonly delay?: string
  readonly priority?: string
  readonly toQueue?: string
}

function rescheduleOf({ at, delay, priority, toQueue }: RescheduleFlags): Reschedule {
  return {
    at: at === undefined ? undefined : instantOption('--at', at),
    delay: delay === undefined ? undefined : durationOption('--delay', delay),
    priority: priority === undefined ? undefined : priorityOption('--priority', priority),
    queue: toQueue,
  }
}
