import type { Command } from 'commander'
import { MAX_NOTIFY_PAYLOAD_BYTES } from '../../core/payload-limits.ts'
import { runWithMill } from '../run-command.ts'
import { readStandardInput } from '../input/standard-input.ts'

export function addNotifyCommand(program: Command): void {
  program
    .command('notify')
    .description('send a message to all processes that are currently listening on a channel')
    .argument('<channel>')
    .argument('[payload]', 'text of at most 7999 bytes; - reads it from standard input', '')
    .action(async (...[channel, flags, , command]: Arguments) => {
      const payload =
        flags === '-' ? await readStandardInput('payload', MAX_NOTIFY_PAYLOAD_BYTES) : flags
      await runWithMill(command, async (mill, { output }) => {
        await mill.notify(channel, payload)
        output.line({ channel, payload }, () => `sent on ${channel}`)
      })
    })
}

type Arguments = readonly [channel: string, payload: string, flags: object, command: Command]
