import type { Command } from 'commander'
import { shutdownSignal } from '../../index.ts'
import type { ChannelMessage } from '../../index.ts'
import { printable } from '../output/output.ts'
import type { Output } from '../output/output.ts'
import { runWithMill } from '../run-command.ts'
import { countOption } from '../input/values.ts'

export function addListenCommand(program: Command): void {
  program
    .command('listen')
    .description('print the messages of a channel until you stop it')
    .argument('<channel>')
    .option('--count <number>', 'stop after this many messages')
    .action((channel: string, flags: { readonly count?: string }, command: Command) => {
      const count = flags.count === undefined ? Infinity : countOption('--count', flags.count, 1)
      return runWithMill(command, async (mill, { output }) => {
        const signal = shutdownSignal()
        await using listener = mill.listen(channel, { signal })
        // If the user stops it while the database is not available, that is not an error.
        await listener.ready().catch((error: unknown) => {
          if (!signal.aborted) throw error
        })
        output.info(`listening on ${channel}; press Ctrl-C to stop`)
        let messages = 0
        for await (const each of listener) {
          print(each, output)
          if (each.type === 'message') messages += 1
          if (messages >= count) break
        }
      })
    })
}

function print(message: ChannelMessage, output: Output): void {
  if (output.isJson) output.record(message)
  else if (message.type === 'message') output.text(printable(message.payload))
  else output.info('messages may be missing here')
}
