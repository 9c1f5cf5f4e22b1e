import type { Command } from 'commander'
import { DONE } from '../exit-code.ts'
import { runWithMill } from '../run-command.ts'
import { standardInput } from '../input/standard-input.ts'

export function addNotifyCommand(program: Command): void {
  program
    .command('notify')
    .description('send a message to all processes that are currently listening on a channel')
    .argument('<channel>')
    .argument('[payload]', 'text of at most 7999 bytes; - reads it from standard input', '')
    .action(async (...[channel, given, , command]: Arguments) => {
      const payload = given === '-' ? await standardInput('payload') : given
      await runWithMill(command, async (mill, { output }) => {
        await mill.notify(channel, payload)
        output.document({ channel, payload }, () => `sent on ${channel}`)
        return DONE
      })
    })
}

type Arguments = readonly [channel: string, payload: string, given: object, command: Command]
