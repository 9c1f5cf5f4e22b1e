import type { Command } from 'commander'
import { addChangeOptions, runChange } from '../change-jobs.ts'
import type { ChangeFlags } from '../change-jobs.ts'

export function addRetryCommand(group: Command): void {
  addChangeOptions(group.command('retry'))
    .description('run dead and cancelled jobs again, now')
    .action((ids: readonly string[], given: ChangeFlags, command: Command) =>
      runChange(
        command,
        { ids, given },
        {
          done: 'enqueued again:',
          apply: (mill, which, options) => mill.jobs.retry(which, options),
        },
      ),
    )
}
