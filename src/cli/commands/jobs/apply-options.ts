import type { Command } from 'commander'
import type { AppliedSchedules, ApplyResult, JobKind, Mill } from '../../../index.ts'
import { InvalidOptionError } from '../../../errors.ts'
import { EXIT_NEGATIVE, EXIT_OK } from '../../exit-code.ts'
import { decisionFromFlags } from '../../input/decision-options.ts'
import { addFilterOptionsExceptKind, filterFromFlags } from '../../input/job-filter.ts'
import { exitSoon, findHandlers, importModule } from '../../input/work-module.ts'
import type { Output } from '../../output/output.ts'
import { runWithMill } from '../../run-command.ts'
import { createProgressReporter } from './change-jobs.ts'
import type { ChangeFlags } from './change-jobs.ts'

interface ApplyFlags extends ChangeFlags {
  readonly module?: string
  readonly force?: boolean
  readonly schedules?: boolean
}

export function addApplyOptionsCommand(group: Command): void {
  addFilterOptionsExceptKind(group.command('apply-options'))
    .description(
      'give pending jobs the options that their kind declares now; exits with 1 if it skips a job or schedule',
    )
    .argument('<kind>', 'the name of a kind or an outbox')
    .option(
      '--module <file>',
      'a module that exports the kind or its handler; required if it computes options',
    )
    .option('--schedules', "also update the kind's schedules")
    .option('--force', 'also replace the limits of at-most-once jobs, and move attempted ones')
    .option('--by <name>', 'who makes the change; it is recorded')
    .option('--why <text>', 'the reason; it is recorded')
    .option('--dry-run', 'only report what would change')
    .action((name: string, flags: ApplyFlags, command: Command) => {
      const done = applyOptions(name, flags, command)
      return flags.module === undefined ? done : done.finally(exitSoon)
    })
}

async function applyOptions(name: string, flags: ApplyFlags, command: Command): Promise<void> {
  const { module, force, schedules, dryRun = false } = flags
  const filter = filterFromFlags(flags)
  const decision = decisionFromFlags(flags)
  return runWithMill(command, async (mill, { output }) => {
    const kind = module === undefined ? name : await importKind(module, name, mill)
    const options = {
      ...decision,
      force,
      schedules,
      dryRun,
      onProgress: createProgressReporter(output),
    }
    async function apply(): Promise<{ result: ApplyResult; applied: number }> {
      const result = await mill.jobs.applyOptions(kind, filter, options)
      // The audit log drops a change whose count is 0, so schedules count too.
      return { result, applied: result.applied + (result.schedules?.applied ?? 0) }
    }
    const { result } = await (dryRun
      ? apply()
      : mill.decisions.record({ what: 'reschedule-jobs', kind: name, ...decision }, apply))
    printResult(result, dryRun ? 'would update' : 'updated', output)
    const skipped = result.running + result.paused + result.unreadable + result.attempted
    const { paused = 0, unreadable = 0 } = result.schedules ?? {}
    return dryRun || skipped + paused + unreadable === 0 ? EXIT_OK : EXIT_NEGATIVE
  })
}

async function importKind(path: string, name: string, mill: Mill): Promise<JobKind> {
  const { findKinds, handledKinds } = await import('../../../importer/kinds.ts')
  const exported = await importModule(path, 'jobs apply-options')
  const kinds = findKinds(path, exported)
  // A function of the module is called only if necessary.
  const handlers = kinds.has(name) ? [] : ((await findHandlers(exported, mill)) ?? [])
  const all = new Map([...kinds, ...handledKinds(handlers)])
  const found = all.get(name)
  if (found !== undefined) return found.kind
  const others = all.size === 0 ? '' : `, or pass one of: ${[...all.keys()].join(', ')}`
  const rule = `it exports no kind "${name}" and no handler for it. Export either${others}.`
  throw new InvalidOptionError('--module', path, rule)
}

const REMARKS = [
  ['atFailureLimit', 'at the new failure limit already. Each gets one more run.'],
  ['keptAtMostOnce', 'kept at most once. To allow retries, add --force.'],
  [
    'keptChosen',
    'kept options that were passed explicitly. To move such jobs, use jobs reschedule --to-queue.',
  ],
  [
    'running',
    'skipped: running. Repeat this command, because a job can return with its old options.',
  ],
  [
    'attempted',
    'skipped: already attempted, and the kind is at most once. Cancel them, or add --force to run them again.',
  ],
  ['paused', 'skipped: in a paused queue or group. Resume it, or pause the new one too.'],
  [
    'unreadable',
    'skipped: the options cannot be computed from the input. Fix the kind, or cancel the jobs.',
  ],
] as const

const SCHEDULE_REMARKS = [
  ['keptAtMostOnce', 'kept at most once. To allow retries, add --force.'],
  ['keptChosen', 'kept options that were passed explicitly. To change those, register them again.'],
  ['paused', 'skipped: in a paused queue or group. Resume it, or pause the new one too.'],
  [
    'unreadable',
    'skipped: the options cannot be computed from the input. Fix the kind, or register them again.',
  ],
] as const

function summaryOf(result: ApplyResult | AppliedSchedules, label: string): string {
  const changes = Object.entries(result.changes).map(([option, count]) => `${option}: ${count}`)
  const details = changes.length === 0 ? '' : ` (${changes.join(', ')})`
  return `${label} ${result.outdated} of ${result.matched}${details}`
}

function printResult(result: ApplyResult, label: string, output: Output): void {
  const { schedules } = result
  const lines = [summaryOf(result, label)]
  if (schedules !== undefined) lines.push(`schedules: ${summaryOf(schedules, label)}`)
  output.document(result, () => lines.join('\n'))
  for (const [count, text] of REMARKS)
    if (result[count] > 0) output.info(`${result[count]} ${text}`)
  for (const { id, message } of result.errors) output.info(`  ${id}: ${message}`)
  if (schedules === undefined) return
  for (const [count, text] of SCHEDULE_REMARKS)
    if (schedules[count] > 0) output.info(`schedules: ${schedules[count]} ${text}`)
  for (const { name, message } of schedules.errors) output.info(`  ${name}: ${message}`)
}
