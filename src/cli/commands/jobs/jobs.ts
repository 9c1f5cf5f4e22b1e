import type { Command } from 'commander'
import type {
  JobFilter,
  JobListOptions,
  JobSummary,
  JournalEntry,
  Mill,
  JobStep,
  JobRecord,
} from '../../../index.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../../exit-code.ts'
import type { ExitCode } from '../../exit-code.ts'
import { addFilterOptions, filterFromFlags } from '../../input/job-filter.ts'
import type { FilterFlags } from '../../input/job-filter.ts'
import { jobDetails, jobTable, journalTable } from '../../output/job-text.ts'
import { printJobNotFound } from '../../output/job-not-found.ts'
import type { Output } from '../../output/output.ts'
import { runReadOnly, runWithMill } from '../../run-command.ts'
import { readRelatedDetails } from '../../output/related-details.ts'
import { countOption, durationOption } from '../../input/values.ts'
import { warnIfIgnored } from '../../input/option-warnings.ts'
import { addApplyOptionsCommand } from './apply-options.ts'
import { addAcknowledgeCommand, addCancelCommand, addRescheduleCommand } from './change-jobs.ts'
import { addCopyCommand } from './copy.ts'
import { addExplainCommand } from './explain.ts'
import { addFailureCommands } from './failures.ts'
import { addRetryCommand } from './retry.ts'
import { addSignalCommand } from './signal.ts'
import { addLogCommand } from './log.ts'
import { addRemoveCommand } from './remove.ts'
import { ROWS_PER_TABLE } from '../../output/output.ts'
import { countText } from '../../output/stats-text.ts'
import { stepRows, stepTable } from '../../output/step-text.ts'
import type { Invocation } from '../../run-command.ts'

export function addJobsCommands(program: Command): void {
  const group = program.command('jobs').description('inspect and change jobs')
  addFilterOptions(group.command('list'))
    .description('list jobs, newest first')
    .option('--oldest', 'list the oldest first')
    .option('-n, --limit <number>', 'the maximum number of jobs', '20')
    .option('--cursor <cursor>', 'continue from the cursor of the previous page')
    .option('--offset <number>', 'skip this many jobs')
    .option('--all', 'list all matching jobs')
    .option('--no-bodies', 'with --json: omit inputs, results and stack traces')
    .option('--within <duration>', 'the time limit of the search: 10s')
    .option(
      '--trust-ids',
      'filter by the timestamp in the ids, which is fast; misses jobs whose --id was generated at another time',
    )
    .addHelpText('after', SLOW_SEARCH_HELP)
    .action((flags: ListFlags, command: Command) => {
      const query = queryOf(flags)
      if (query.isAll) {
        warnIfIgnored(command, 'limit', 'with --all')
        warnIfIgnored(command, 'within', 'with --all')
      }
      return runReadOnly(command, (mill, { output }) => list(mill, output, query))
    })
  addJobReport(group.command('show'), 'show a job', show)
  addJobReport(group.command('journal'), 'show all runs of a job, and all manual changes', journal)
  addCountCommand(group)
  addLogCommand(group)
  addJobReport(group.command('steps'), 'show the steps of a workflow', printSteps)
  addFailureCommands(group)
  addExplainCommand(group)
  addWaitCommand(group)
  addCancelCommand(group)
  addRetryCommand(group)
  addAcknowledgeCommand(group)
  addRescheduleCommand(group)
  addApplyOptionsCommand(group)
  addRemoveCommand(group)
  addCopyCommand(group)
  addSignalCommand(group)
}

const SLOW_SEARCH_HELP = `
With millions of completed jobs some lists are slow: those by --dedup-key, --text, --input or --finished-after, and those
of a rare kind or queue. To make them fast, add --created-after with --trust-ids, or leave out completed jobs:
--state dead --state cancelled. Or use --within 10s: it ends the search, and prints where to continue.
For kinds and queues, millrace doctor suggests an index.`

interface ListFlags extends FilterFlags {
  readonly oldest?: boolean
  readonly limit: string
  readonly cursor?: string
  readonly offset?: string
  readonly all?: boolean
  readonly bodies: boolean
  readonly within?: string
  readonly trustIds?: boolean
}

interface Query {
  readonly filter: JobFilter
  readonly options: JobListOptions
  readonly isAll: boolean
  readonly hasBodies: boolean
}

// Checked before the database is opened, so that a bad value is reported first.
function queryOf(flags: ListFlags): Query {
  const { oldest, limit, cursor, offset, all, within, trustIds } = flags
  return {
    filter: filterFromFlags(flags),
    options: {
      order: oldest === true ? 'oldest' : 'newest',
      limit: all === true ? undefined : countOption('--limit', limit, 1),
      cursor,
      offset: offset === undefined ? undefined : countOption('--offset', offset, 0),
      within: within === undefined ? undefined : durationOption('--within', within),
      trustIds,
    },
    isAll: all === true,
    hasBodies: flags.bodies,
  }
}

async function list(
  mill: Mill,
  output: Output,
  { filter, options, isAll, hasBodies }: Query,
): Promise<void> {
  // The table shows no bodies.
  const listing =
    output.isJson && hasBodies
      ? mill.jobs.list(filter, options)
      : mill.jobs.list(filter, { ...options, bodies: false })
  if (isAll) return printAll(listing, output)
  const { items, next } = await listing.page()
  output.list(items, next === null ? 'no jobs' : 'no jobs so far', jobTable)
  if (next === null) return
  if (items.length < (options.limit ?? 0)) output.info(SEARCH_TIMED_OUT)
  output.info(`more: --cursor ${next}`)
}

const SEARCH_TIMED_OUT =
  'The search reached its time limit (--within). Continue from the cursor, or make it faster with --created-after and --trust-ids.'

async function printAll(jobs: AsyncIterable<JobSummary>, output: Output): Promise<void> {
  let rows: JobSummary[] = []
  for await (const job of jobs) {
    if (output.isJson) output.record(job)
    else rows.push(job)
    if (rows.length < ROWS_PER_TABLE) continue
    output.text(jobTable(rows))
    rows = []
  }
  if (rows.length > 0) output.text(jobTable(rows))
}

function addJobReport(command: Command, description: string, print: typeof show): void {
  command
    .description(`${description}; exits with 1 if there is no such job`)
    .argument('<id>')
    .action((id: string) =>
      runReadOnly(command, async (mill, { output }) => {
        const job = await mill.jobs.get(id)
        return job === null ? printJobNotFound(output, id) : print(mill, output, job)
      }),
    )
}

async function show(mill: Mill, output: Output, job: JobRecord): Promise<void> {
  const related = output.isJson ? {} : await readRelatedDetails(mill, job)
  output.document(job, () => jobDetails(job, related))
}

async function journal(mill: Mill, output: Output, job: JobRecord): Promise<void> {
  const entries: JournalEntry[] = []
  for await (const entry of mill.jobs.journal(job.id, { order: 'oldest' })) {
    if (output.isJson) output.record(entry)
    else entries.push(entry)
  }
  if (!output.isJson)
    output.text(entries.length === 0 ? 'no journal entries yet' : journalTable(entries))
}

function addCountCommand(group: Command): void {
  addFilterOptions(group.command('count'))
    .description('count jobs; a trailing + means more than --up-to')
    .option('--up-to <number>', 'stop counting at this number', '100000')
    .action((flags: FilterFlags & { readonly upTo: string }, command: Command) => {
      const filter = filterFromFlags(flags)
      const upTo = countOption('--up-to', flags.upTo, 1)
      return runReadOnly(command, async (mill, { output }) => {
        const count = await mill.jobs.count(filter, { upTo })
        output.document(count, () => countText(count))
      })
    })
}

async function printSteps(mill: Mill, output: Output, job: JobRecord): Promise<void> {
  const report =
    job.state === 'running' && !output.isJson ? await mill.jobs.explain(job.id) : undefined
  const steps: JobStep[] = []
  for await (const step of mill.jobs.steps(job.id)) {
    if (output.isJson) output.record(step)
    else steps.push(step)
  }
  const rows = stepRows(steps, 'finishedAt' in job, report)
  if (!output.isJson && rows.length === 0) output.text('no steps are recorded')
  for (let start = 0; start < rows.length; start += ROWS_PER_TABLE) {
    output.text(stepTable(rows.slice(start, start + ROWS_PER_TABLE)))
  }
}

function addWaitCommand(group: Command): void {
  group
    .command('wait')
    .description('wait until a job has ended, and show it; exits with 1 if it was not completed')
    .argument('<id>')
    .option('--timeout <duration>', 'how long to wait: 30s, 5m (default: no limit)')
    .action((id: string, flags: { readonly timeout?: string }, command: Command) => {
      const timeout =
        flags.timeout === undefined ? undefined : durationOption('--timeout', flags.timeout)
      const work = async (mill: Mill, { output }: Invocation): Promise<ExitCode> => {
        const job = await mill.jobs.wait(id, { timeout })
        output.document(job, () => jobDetails(job))
        return job.state === 'completed' ? EXIT_OK : EXIT_NEGATIVE
      }
      return runWithMill(command, work, { documents: 'text' })
    })
}
