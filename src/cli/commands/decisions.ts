import type { Command } from 'commander'
import type { DecisionRecord } from '../../index.ts'
import { groupCell, table } from '../output/output.ts'
import { runReadOnly } from '../run-command.ts'
import { countOption } from '../input/values.ts'

const JOBS_HINT = 'To also list changes to jobs, add --jobs.'

export function addDecisionsCommand(program: Command): void {
  program
    .command('decisions')
    .description('list who paused, resumed, limited, released or skipped something, newest first')
    .argument('[name]', 'only changes to this queue, schedule, kind, stream, lock or outbox')
    .option('-n, --limit <number>', 'the maximum number of entries', '20')
    .option('--jobs', 'also list changes to jobs, such as retries and removals')
    .action((name: string | undefined, flags: DecisionFlags, command: Command) => {
      const limit = countOption('--limit', flags.limit, 1)
      return runReadOnly(command, async (mill, { output }) => {
        const what = flags.jobs === true ? 'all' : undefined
        const { items } = await mill.decisions.list({ what, name, limit }).page()
        output.list(items, 'no decisions', decisionTable)
        if (flags.jobs !== true && !output.isJson) output.info(JOBS_HINT)
      })
    })
}

interface DecisionFlags {
  readonly limit: string
  readonly jobs?: boolean
}

function decisionTable(decisions: readonly DecisionRecord[]): string {
  return table(
    ['at', 'what', 'name', 'jobs', 'group', 'by', 'why'],
    decisions.map(({ at, what, name, group, by, why, count }) => [
      at,
      what,
      name,
      what === 'trim-stream' ? null : count,
      groupCell(group),
      by,
      why,
    ]),
    ['jobs', 'group'],
  )
}
