import type { Command } from 'commander'
import { MAX_FAILURE_GROUPS } from '../../../core/counts.ts'
import type { DeadSummary, FailuresOptions, Mill } from '../../../index.ts'
import { messageLine } from '../../../core/query-errors.ts'
import { addErrorOptions, parseErrorKey } from '../../input/job-filter.ts'
import type { ErrorFlags, FilterFlags } from '../../input/job-filter.ts'
import { groupCell, table } from '../../output/output.ts'
import type { Output } from '../../output/output.ts'
import { runReadOnly } from '../../run-command.ts'
import { collectGroups, collectValues, countOption, durationOption } from '../../input/values.ts'

export function addFailureCommands(group: Command): void {
  group
    .command('failures')
    .description('group the failures of the last hour by kind and error')
    .option('--last <duration>', 'how far back to look', '1h')
    .option('-k, --kind <name>', 'only this kind')
    .option('--by-cause', 'with --json: group workflows by the error of their step or child job')
    .action((flags: FailuresFlags, command: Command) => {
      const options = { last: durationOption('--last', flags.last), kind: flags.kind }
      return runReadOnly(command, (mill, { output }) =>
        failures(mill, output, { ...options, byCause: flags.byCause ?? !output.isJson }),
      )
    })
  const list = group
    .command('dead')
    .description('list dead jobs, most recently failed first')
    .option('-k, --kind <name>', 'only this kind; repeatable', collectValues)
    .option('-q, --queue <name>', 'only this queue; repeatable', collectValues)
    .option('--group <name>', 'only this group; repeatable', collectGroups)
  addErrorOptions(list)
    .option('-n, --limit <number>', 'the maximum number of jobs', '20')
    .option('--cursor <cursor>', 'continue from the cursor of the previous page')
    .option('--within <duration>', 'the time limit of the search: 10s')
    .action((flags: DeadFlags, command: Command) => {
      const filter = {
        kind: flags.kind,
        queue: flags.queue,
        ...(flags.group !== undefined && { group: flags.group }),
        error: parseErrorKey(flags),
      }
      const options = {
        limit: countOption('--limit', flags.limit, 1),
        cursor: flags.cursor,
        within: flags.within === undefined ? undefined : durationOption('--within', flags.within),
      }
      return runReadOnly(command, async (mill, { output }) => {
        const { items, next } = await mill.jobs.dead(filter, options).page()
        output.list(items, 'no dead jobs', deadTable)
        if (next !== null) output.info(`more: --cursor ${next}`)
      })
    })
}

interface FailuresFlags {
  readonly last: string
  readonly kind?: string
  readonly byCause?: boolean
}

interface DeadFlags extends ErrorFlags, Pick<FilterFlags, 'kind' | 'queue' | 'group'> {
  readonly limit: string
  readonly cursor?: string
  readonly within?: string
}

async function failures(mill: Mill, output: Output, options: FailuresOptions): Promise<void> {
  const found = await mill.jobs.failures(options)
  output.document(found, () =>
    found.groups.length === 0
      ? `no run failed since ${found.until.toISOString()}`
      : table(
          [
            'kind',
            'error',
            'runs',
            'dead',
            'retrying',
            'first',
            'last',
            'example',
            'status',
            'code',
          ],
          found.groups.map((group) => [
            group.kind,
            errorText(group.error),
            group.runs,
            group.dead,
            group.retrying,
            group.firstAt,
            group.lastAt,
            group.example,
            group.error.status ?? undefined,
            group.error.code ?? undefined,
          ]),
          ['status', 'code'],
        ),
  )
  if (found.groups.some((group) => group.error.byCause === true && group.dead > 0)) {
    output.info('To select workflows that died in a step or child job, add --by-cause to --error.')
  }
  if (found.groups.length >= MAX_FAILURE_GROUPS) {
    output.info(`Only the ${MAX_FAILURE_GROUPS} most frequent errors are listed.`)
  }
  if (!found.isComplete) {
    output.info(
      `Only the newest failures were read. The counts are complete since ${found.until.toISOString()}.`,
    )
  }
}

function deadTable(jobs: readonly DeadSummary[]): string {
  return table(
    ['id', 'kind', 'queue', 'group', 'died', 'run', 'reason', 'error'],
    jobs.map((job) => [
      job.id,
      job.kind,
      job.queue,
      groupCell(job.group),
      job.finishedAt,
      job.run,
      job.reason,
      job.error === null
        ? null
        : errorText({ ...job.error, message: messageLine(job.error.message) }),
    ]),
    ['group'],
  )
}

function errorText({ name, message }: { readonly name: string; readonly message: string }): string {
  return message === '' ? name : `${name}: ${message}`
}
