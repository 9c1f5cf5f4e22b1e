import type { Command } from 'commander'
import type { DecisionRecord, RemovalRecord } from '../../index.ts'
import { EXIT_OK } from '../exit-code.ts'
import { groupCell, table } from '../output/output.ts'
import { runReadOnly } from '../run-command.ts'
import { countOption } from '../input/values.ts'

export function addDecisionsCommand(program: Command): void {
  program
    .command('decisions')
    .description('list who paused, resumed, limited, released or skipped something, newest first')
    .argument('[name]', 'of a queue, schedule, lock or outbox')
    .option('-n, --limit <number>', 'the maximum number of entries', '20')
    .option('--removals', 'also list who removed jobs, and how many')
    .action((name: string | undefined, flags: DecisionFlags, command: Command) => {
      const limit = countOption('--limit', flags.limit, 1)
      return runReadOnly(command, async (mill, { output }) => {
        const { items } = await (
          flags.removals === true
            ? mill.decisions.list({ what: 'all', name, limit })
            : mill.decisions.list({ name, limit })
        ).page()
        if (output.isJson) for (const each of items) output.record(each)
        else output.text(items.length === 0 ? 'no decisions' : decisionTable(items))
        return EXIT_OK
      })
    })
}

interface DecisionFlags {
  readonly limit: string
  readonly removals?: boolean
}

function decisionTable(decisions: readonly (DecisionRecord | RemovalRecord)[]): string {
  return table(
    ['at', 'what', 'name', 'group', 'by', 'why'],
    decisions.map(({ at, what, name, group, by, why, ...rest }) => [
      at,
      what,
      'count' in rest ? `${rest.count} ${rest.count === 1 ? 'job' : 'jobs'}` : name,
      groupCell(group),
      by,
      why,
    ]),
    ['group'],
  )
}
