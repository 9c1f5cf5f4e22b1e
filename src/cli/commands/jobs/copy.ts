import type { Command } from 'commander'
import type { CopyOptions } from '../../../index.ts'
import { isId } from '../../../core/id.ts'
import { groupOption } from '../../input/values.ts'
import { runWithJson } from '../../run-command.ts'
import { addDecisionOptions, decisionFromFlags } from '../../input/decision-options.ts'
import type { DecisionFlags } from '../../input/decision-options.ts'

export function addCopyCommand(group: Command): void {
  addDecisionOptions(group.command('copy'))
    .description('enqueue a copy of a job, and print its id')
    .argument('<id>')
    .argument('[json]', 'a different input; - reads it from standard input')
    .option('--group <name>', 'the group of the copy (default: that of the original)', groupOption)
    .option('--position <place>', 'last (default), or original to replace a halting outbox message')
    .action(async (...[id, json, flags, command]: Arguments) => {
      await runWithJson(command, json, async (mill, input, { output }) => {
        const decision = decisionFromFlags(flags)
        const { group, position } = flags
        const options = { input: input ?? undefined, group, position, ...decision }
        const original = isId(id) ? await mill.jobs.get(id) : null
        const { copy } = await mill.decisions.record(
          { what: 'enqueue-jobs', kind: original?.kind, ...decision },
          async () => ({ copy: await mill.jobs.copy(id, options), applied: 1 }),
        )
        // The client has printed the warnings.
        output.document(copy, () => copy.id)
      })
    })
}

type Arguments = readonly [
  id: string,
  json: string | undefined,
  flags: DecisionFlags & Pick<CopyOptions, 'group' | 'position'>,
  command: Command,
]
