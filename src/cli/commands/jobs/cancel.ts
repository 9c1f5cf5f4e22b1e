import type { Command } from 'commander'
import { addChangeOptions, runChange } from './change-jobs.ts'
import type { ChangeFlags } from './change-jobs.ts'

export function addCancelCommand(group: Command): void {
  addChangeOptions(group.command('cancel'))
    .description('cancel pending jobs, and ask running ones to stop')
    .option('--force', 'end running jobs at once')
    .action((ids: readonly string[], given: CancelFlags, command: Command) =>
      runChange(
        command,
        { ids, given },
        {
          done: 'cancelled, or asked to stop:',
          apply: (mill, which, options) =>
            mill.jobs.cancel(which, { ...options, force: given.force }),
        },
      ),
    )
}

interface CancelFlags extends ChangeFlags {
  readonly force?: boolean
}
