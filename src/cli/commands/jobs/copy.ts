import type { Command } from 'commander'
import { DONE } from '../../exit-code.ts'
import { inputOf } from '../../input/json-input.ts'
import { runWithMill } from '../../run-command.ts'
import { addSaidOptions, saidOf } from '../../input/decision-options.ts'
import type { SaidFlags } from '../../input/decision-options.ts'

export function addCopyCommand(group: Command): void {
  addSaidOptions(group.command('copy'))
    .description('enqueue a copy of a job, and print its id')
    .argument('<id>')
    .argument('[json]', 'a different input; - reads it from standard input')
    .action(async (...[id, json, said, command]: Arguments) => {
      const input = json === undefined ? undefined : await inputOf(json)
      await runWithMill(command, async (mill, { output }) => {
        const copy = await mill.jobs.copy(id, { input, ...saidOf(said) })
        output.document(copy, () => copy.id)
        return DONE
      })
    })
}

type Arguments = readonly [id: string, json: string | undefined, said: SaidFlags, command: Command]
