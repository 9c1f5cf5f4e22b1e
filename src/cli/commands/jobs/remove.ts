import type { Command } from 'commander'
import type { RemoveResult } from '../../../index.ts'
import { EXIT_NEGATIVE, EXIT_OK } from '../../exit-code.ts'
import type { ExitCode } from '../../exit-code.ts'
import type { Output } from '../../output/output.ts'
import { confirm } from '../../input/confirm.ts'
import { addChangeOptions, runChange } from './change-jobs.ts'
import type { ChangeFlags } from './change-jobs.ts'
import { decisionFromFlags } from '../../input/decision-options.ts'

interface RemoveFlags extends ChangeFlags {
  readonly descendants?: boolean
  readonly yes?: boolean
}

const INCOMPLETE =
  'The others are running, or are hooks or workflows with a hook that has not ended. List them with jobs list and the same selection, and repeat this command when they have ended.'

const BUSY_DESCENDANTS = 'A job also stays while a descendant is running, or has a pending hook.'

export function addRemoveCommand(group: Command): void {
  addChangeOptions(group.command('remove'))
    .description('delete pending and ended jobs with all their data; this cannot be undone')
    .option('--descendants', 'also delete the jobs that they called, at any depth, and their hooks')
    .option('--yes', 'with a filter: do not ask for confirmation')
    .action((ids: readonly string[], flags: RemoveFlags, command: Command) =>
      runChange<RemoveResult>(command, ids, {
        flags: { ...flags, ...decisionFromFlags(flags) },
        label: 'removed',
        report: (result, output) => report(result, flags, output),
        apply: (mill, which, options) =>
          mill.jobs.remove(which, { ...options, descendants: flags.descendants }),
        async confirm(mill, which, output) {
          if (ids.length > 0 || flags.yes === true || flags.dryRun === true) return true
          const preview = await mill.jobs.remove(which, {
            dryRun: true,
            descendants: flags.descendants,
          })
          const { matched, descendants } = preview
          const jobs =
            countText(matched, 'job') +
            (descendants === undefined ? '' : ` and ${countText(descendants, 'descendant')}`)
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
      }),
    )
}

function report(result: RemoveResult, flags: RemoveFlags, output: Output): ExitCode | undefined {
  const { matched, applied, descendants, left, leftIds = [] } = result
  const isDryRun = flags.dryRun === true
  const isErasure = flags.descendants === true
  if (descendants !== undefined)
    output.info(
      `${isDryRun ? 'Would also remove' : 'Also removed'} ${countText(descendants, 'descendant')}.`,
    )
  if (left !== undefined) {
    output.info(
      `This ${isDryRun ? 'would leave' : 'leaves'} ${countText(left, 'related job')} (children, hooks, parents, copies, or jobs with a matching carry or saved follow-up) that may have the same data. To delete those too, pass their ids with --descendants:`,
    )
    for (const id of leftIds) output.info(`  ${id}`)
    if (left > leftIds.length) output.info('  and more')
  }
  if (!isDryRun && applied < matched) {
    output.info(isErasure ? `${INCOMPLETE} ${BUSY_DESCENDANTS}` : INCOMPLETE)
    return EXIT_NEGATIVE
  }
  if (!isDryRun && isErasure && left !== undefined) return EXIT_NEGATIVE
  // The id of a deleted job matches nothing, but still leads to its descendants.
  return descendants === undefined ? undefined : EXIT_OK
}

function countText(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
