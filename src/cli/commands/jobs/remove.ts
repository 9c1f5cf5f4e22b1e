import type { Command } from 'commander'
import { confirm } from '../../input/confirm.ts'
import { addChangeOptions, runChange } from './change-jobs.ts'
import type { ChangeFlags } from './change-jobs.ts'
import { decisionFromFlags } from '../../input/decision-options.ts'

interface RemoveFlags extends ChangeFlags {
  readonly yes?: boolean
}

const INCOMPLETE =
  'The others are running, or are hooks or workflows with a hook that has not ended. List them with jobs list and the same selection, and repeat this command when they have ended.'

export function addRemoveCommand(group: Command): void {
  addChangeOptions(group.command('remove'))
    .description('delete pending and ended jobs with all their data; this cannot be undone')
    .option('--yes', 'with a filter: do not ask for confirmation')
    .action((ids: readonly string[], flags: RemoveFlags, command: Command) =>
      runChange(
        command,
        { ids, flags: { ...flags, ...decisionFromFlags(flags) } },
        {
          label: 'removed',
          whenIncomplete: INCOMPLETE,
          apply: (mill, which, options) => mill.jobs.remove(which, options),
          async confirm(mill, which, output) {
            if (ids.length > 0 || flags.yes === true || flags.dryRun === true) return true
            const { matched } = await mill.jobs.remove(which, { dryRun: true })
            const jobs = `${matched} ${matched === 1 ? 'job' : 'jobs'}`
            return (
              matched === 0 ||
              confirm(output, {
                question: `Remove ${jobs}?`,
                flag: '--yes',
                value: false,
                done: `removed (${jobs} matched)`,
              })
            )
          },
        },
      ),
    )
}
