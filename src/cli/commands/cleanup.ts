import type { Command } from 'commander'
import { Option } from 'commander'
import type { Changed, CleanupFilter } from '../../index.ts'
import { InvalidOptionError } from '../../errors.ts'
import { printChanged, createProgressReporter } from './jobs/change-jobs.ts'
import { runWithMill } from '../run-command.ts'
import { addDecisionOptions, decisionFromFlags } from '../input/decision-options.ts'
import type { DecisionFlags } from '../input/decision-options.ts'
import { durationOption, instantOption } from '../input/values.ts'

export function addCleanupCommand(program: Command): void {
  addDecisionOptions(program.command('cleanup'))
    .description('delete the records of ended jobs, regardless of their keep option')
    .addOption(
      new Option(
        '--older-than <duration>',
        'jobs that ended at least this long ago: 30d',
      ).conflicts('finishedBefore'),
    )
    .option('--finished-before <time>', 'jobs that ended before this time')
    .option('-k, --kind <name>', 'only jobs of this kind')
    .addOption(new Option('--state <state>', 'only jobs in this state').choices(FINAL_STATES))
    .option('--dry-run', 'only count them')
    .addHelpText('after', SLOW_SCAN_HELP)
    .action((flags: CleanupFlags, command: Command) => {
      const filter = filterOf(flags)
      const dryRun = flags.dryRun === true
      return runWithMill(command, async (mill, { output }) => {
        const onProgress = createProgressReporter(output)
        const apply = (): Promise<Changed> => mill.jobs.cleanup(filter, { dryRun, onProgress })
        const decision = { kind: flags.kind, ...decisionFromFlags(flags) }
        const changed = await (dryRun
          ? apply()
          : mill.decisions.record({ what: 'clean-up-jobs', ...decision }, apply))
        printChanged(output, changed, dryRun ? null : 'deleted')
      })
    })
}

const SLOW_SCAN_HELP = `
It reads the records of all ended jobs, even with --dry-run. With many millions that takes minutes.`

const FINAL_STATES = ['completed', 'dead', 'cancelled'] as const

interface CleanupFlags extends DecisionFlags {
  readonly olderThan?: string
  readonly finishedBefore?: string
  readonly kind?: string
  readonly state?: (typeof FINAL_STATES)[number]
  readonly dryRun?: boolean
}

function filterOf({ olderThan, finishedBefore, kind, state }: CleanupFlags): CleanupFilter {
  const only = {
    ...(kind === undefined ? {} : { kind }),
    ...(state === undefined ? {} : { state }),
  }
  if (olderThan !== undefined)
    return { finishedBefore: durationOption('--older-than', olderThan), ...only }
  if (finishedBefore !== undefined) {
    return { finishedBefore: instantOption('--finished-before', finishedBefore), ...only }
  }
  throw new InvalidOptionError(
    '--older-than',
    olderThan,
    'specify which records to delete: --older-than 30d.',
  )
}
