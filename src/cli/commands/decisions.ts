import type { Command } from 'commander'
import type { DecisionRecord } from '../../index.ts'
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
    .action((name: string | undefined, flags: { readonly limit: string }, command: Command) => {
      const limit = countOption('--limit', flags.limit, 1)
      return runReadOnly(command, async (mill, { output }) => {
        const { items } = await mill.decisions.list({ name, limit }).page()
        if (output.isJson) for (const each of items) output.record(each)
        else output.text(items.length === 0 ? 'no decisions' : decisionTable(items))
        return EXIT_OK
      })
    })
}

function decisionTable(decisions: readonly DecisionRecord[]): string {
  return table(
    ['at', 'what', 'name', 'group', 'by', 'why'],
    decisions.map(({ at, what, name, group, by, why }) => [
      at,
      what,
      name,
      groupCell(group),
      by,
      why,
    ]),
    ['group'],
  )
}
