import { Option } from 'commander'
import type { Command } from 'commander'
import { BY_LABEL } from '../../core/contracts/stored-markers.ts'
import { migrations, open } from '../../index.ts'
import type { Changed } from '../../index.ts'
import type { Labelled } from '../../index.ts'
import { requireDatabase, requireExistingDatabase } from '../input/config.ts'
import type { Config } from '../input/config.ts'
import { addDecisionOptions, decisionFromFlags } from '../input/decision-options.ts'
import type { DecisionFlags } from '../input/decision-options.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import type { Output } from '../output/output.ts'
import { runCommand } from '../run-command.ts'

export function addLabelCommand(migrate: Command): void {
  addDecisionOptions(migrate.command('label'))
    .description('set which environment the data belongs to, for a copy of production')
    .argument('<environment>', "the name that clients use: open(…, { environment: 'staging' })")
    .addOption(
      new Option('--cancel-work', 'first cancel the jobs and pause the schedules').conflicts(
        'keepWork',
      ),
    )
    .option('--keep-work', 'let the jobs and schedules run in this environment')
    .action((environment: string, flags: LabelFlags, command: Command) =>
      runCommand(command, ({ config, output }) => label(config, output, { environment, ...flags })),
    )
}

interface LabelFlags extends DecisionFlags {
  readonly cancelWork?: boolean
  readonly keepWork?: boolean
}

/**
 * The pending and running jobs and the active schedules in the data. They would run once the label
 * allows it.
 */
interface Work {
  readonly jobs: number
  readonly schedules: number
}

const NO_WORK: Work = { jobs: 0, schedules: 0 }

/**
 * Jobs and schedules must be stopped before the label is written: from then on clients of the new
 * environment can start.
 */
async function label(
  config: Config,
  output: Output,
  {
    environment,
    cancelWork = false,
    keepWork = false,
    ...flags
  }: LabelFlags & { readonly environment: string },
): Promise<ExitCode> {
  const { isForeign, isOwn } = await readOwnership(config, environment)
  // Data without a label may be a copy too, made before production was labelled. With --cancel-work its
  // jobs are cancelled as well.
  const shouldCheckWork = cancelWork ? !isOwn : isForeign && !keepWork
  const work = shouldCheckWork ? await countOrCancelWork(config, cancelWork, flags) : NO_WORK
  const { jobs, schedules } = work
  if (!cancelWork && jobs + schedules > 0) {
    output.line({ environment, labelled: false, jobs, schedules }, () => notLabelledText(work))
    return EXIT_NEGATIVE
  }
  await using tables = migrations(requireDatabase(config), namespaceOf(config))
  const labelled = await tables.label(environment)
  output.line({ ...labelled, labelled: true, jobs, schedules }, () => labelledText(labelled, work))
  return EXIT_OK
}

/** Checks the name of the environment, and reads which one the data belongs to. */
async function readOwnership(
  config: Config,
  environment: string,
): Promise<{ readonly isForeign: boolean; readonly isOwn: boolean }> {
  await using tables = migrations(requireExistingDatabase(config), namespaceOf(config))
  const { former } = await tables.label(environment, { dryRun: true })
  const { environments } = await tables.status()
  return { isForeign: former.length > 0, isOwn: former.length === 0 && environments.length > 0 }
}

/** Counts the jobs and schedules that would run, or stops them. */
async function countOrCancelWork(
  config: Config,
  shouldCancel: boolean,
  flags: DecisionFlags,
): Promise<Work> {
  await using mill = await open(requireExistingDatabase(config), {
    ...namespaceOf(config),
    migrate: 'check',
    wake: 'poll',
  })
  const active = (await mill.schedules.list()).filter(({ paused }) => !paused)
  const why = flags.why ?? 'copied from another environment'
  const decision = decisionFromFlags({ ...flags, why })
  // Paused first, so that none enqueues another job after the jobs are cancelled.
  if (shouldCancel) for (const { name } of active) await mill.schedules.pause(name, decision)
  const cancel = (): Promise<Changed> =>
    mill.jobs.cancel(
      { state: ['pending', 'running'] },
      { by: BY_LABEL, why, force: true, dryRun: !shouldCancel },
    )
  const { matched } = await (shouldCancel
    ? mill.decisions.record({ what: 'force-cancel-jobs', ...decision }, cancel)
    : cancel())
  return { jobs: matched, schedules: active.length }
}

function namespaceOf({ schema, prefix }: Config): Pick<Config, 'schema' | 'prefix'> {
  return { schema, prefix }
}

function notLabelledText({ jobs, schedules }: Work): string {
  return (
    `not labelled: ${jobs} ${jobs === 1 ? 'job' : 'jobs'} and ${schedules} ${schedules === 1 ? 'schedule' : 'schedules'} of another environment would run. ` +
    'Add --cancel-work to cancel them first, or --keep-work to let them run.'
  )
}

function labelledText({ environment, former }: Labelled, { jobs, schedules }: Work): string {
  const cancelledText =
    jobs + schedules === 0
      ? ''
      : `, ${jobs} ${jobs === 1 ? 'job' : 'jobs'} cancelled, ${schedules} ${schedules === 1 ? 'schedule' : 'schedules'} paused`
  const formerText = former.length === 0 ? '' : `, no longer to ${former.join(' and ')}`
  return `the data now belongs to ${environment}${formerText}${cancelledText}`
}
