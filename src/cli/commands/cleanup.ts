import type { Command } from 'commander'
import { Option } from 'commander'
import type { CleanupFilter } from '../../index.ts'
import { InvalidOptionError } from '../../errors.ts'
import { printChanged, progressOn } from './jobs/change-jobs.ts'
import { DONE } from '../exit-code.ts'
import { runWithMill } from '../run-command.ts'
import { durationOption, instantOption } from '../input/values.ts'

export function addCleanupCommand(program: Command): void {
  program
    .command('cleanup')
    .description('delete the records of ended jobs, regardless of their keep option')
    .addOption(
      new Option(
        '--older-than <duration>',
        'jobs that ended at least this long ago: 30d',
      ).conflicts('finishedBefore'),
    )
    .option('--finished-before <time>', 'jobs that ended before this time')
    .option('-k, --kind <name>', 'only jobs of this kind')
    .addOption(new Option('--state <state>', 'only jobs in this state').choices(ENDS))
    .option('--dry-run', 'only count them')
    .addHelpText('after', SEARCH)
    .action((given: CleanupFlags, command: Command) => {
      const filter = filterOf(given)
      const dryRun = given.dryRun === true
      return runWithMill(command, async (mill, { output }) => {
        const onProgress = progressOn(output)
        const changed = await mill.jobs.cleanup(filter, { dryRun, onProgress })
        printChanged(output, changed, dryRun ? null : 'deleted')
        return DONE
      })
    })
}

const SEARCH = `
It reads the records of all ended jobs, even with --dry-run. With many millions that takes minutes.`

const ENDS = ['completed', 'dead', 'cancelled'] as const

interface CleanupFlags {
  readonly olderThan?: string
  readonly finishedBefore?: string
  readonly kind?: string
  readonly state?: (typeof ENDS)[number]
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
