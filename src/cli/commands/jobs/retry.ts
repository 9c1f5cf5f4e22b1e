import { Option } from 'commander'
import type { Command } from 'commander'
import type { BlockedJob, KindStep, RetryResult } from '../../../index.ts'
import { blockedJobText } from '../../../core/format/blocked-job-text.ts'
import { addChangeOptions, runChange } from './change-jobs.ts'
import type { ChangeFlags, JobChange } from './change-jobs.ts'
import { confirm } from '../../input/confirm.ts'

interface RetryJobsFlags extends ChangeFlags {
  readonly from?: string
  readonly due?: 'now' | 'as-before'
  readonly yes?: boolean
  readonly force?: boolean
  readonly discardSignals?: boolean
}

export function addRetryCommand(group: Command): void {
  addChangeOptions(group.command('retry'))
    .description('run dead and cancelled jobs again')
    .addOption(
      new Option(
        '--due <when>',
        'as-before: a cancelled job is due when it would have been (default: now)',
      ).choices(['now', 'as-before']),
    )
    .option(
      '--from <step>',
      'workflows: also repeat this step and all later ones, even completed ones',
    )
    .option('--discard-signals', 'delete the signals that repeated waits had read')
    .option(
      '--force',
      'also retry despite a hook, caught failure, atMostOnce step, carry or newer input',
    )
    .option('--yes', 'with --from or --force: do not ask for confirmation')
    .action((ids: readonly string[], flags: RetryJobsFlags, command: Command) =>
      runChange(command, ids, { flags, ...retryAfterPreview(flags) }),
    )
}

function retryAfterPreview({
  from,
  force,
  discardSignals,
  due,
  yes,
  dryRun,
}: RetryJobsFlags): JobChange {
  return {
    label: 'enqueued again:',
    what: 'retry-jobs',
    apply: (mill, which, options) =>
      mill.jobs.retry(which, { ...options, from, force, discardSignals, due }),
    async confirm(mill, which, output) {
      const preview = await mill.jobs.retry(which, { from, force, dryRun: true })
      for (const line of previewLines(preview)) output.info(line)
      if (force === true && from === undefined) output.info(FORCE_WITHOUT_FROM)
      const isRisky =
        (from !== undefined || force === true) && preview.matched > (preview.skipped ?? 0)
      if (!isRisky || yes === true || dryRun === true) return true
      const [flag, value] = from === undefined ? ['--force', true] : ['--from', from]
      return confirm(output, { question: 'Retry?', flag, value, done: 'retried' })
    },
  }
}

const FORCE_WITHOUT_FROM =
  'Completed steps do not run again, even if a hook has undone them: a refunded order would be shipped. Repeat them with --from <step>.'

const BLOCKED: Readonly<Record<BlockedJob['reason'], string>> = {
  'hook-unfinished':
    'Skipped until their hooks, or those of their parents or children, have ended:',
  'hook-has-run':
    'Skipped, because a hook may have undone their steps. Check what it did. To repeat the steps, add --force --from <step>, and in a script --yes. If the hook of a child has run, retry the child first:',
  'hook-obsolete':
    'Skipped, because they are hooks of jobs that were retried, or children of deleted workflows that a hook has compensated. To run them anyway, add --force:',
  'keeps-carry':
    'Skipped, because they keep their carry, with which their handler may skip the steps to repeat. Enqueue new jobs, or add --force:',
  'older-input':
    'Skipped, because their dedup keys have newer jobs, whose work they could overwrite. To run them anyway, pass their ids, or add --force:',
}

const BLOCKED_BY_PARENT =
  'Skipped, because a hook may have undone the steps of their workflows. Retry those workflows instead:'

const CAUGHT =
  'Skipped, because a workflow has continued after a failure, and may have compensated for it. To run them anyway, pass their ids, or add --force:'

const IN_DOUBT =
  'Skipped, because a failed atMostOnce step would run again. Check whether it took effect. To repeat it, pass their ids, or add --force:'

const SUPERSEDED =
  'will not run: a newer input of their dedup key supersedes them. To run them anyway, pass their ids.'

const MAX_IDS = 5
const MORE =
  'and more: --dry-run --json lists up to 100. After the retry, "jobs list" with the same filter finds all.'

function previewLines({
  matched,
  repeated,
  afterFailure,
  blocked = [],
  skipped,
  superseded,
}: RetryResult): readonly string[] {
  const idsOf = (heading: string): readonly string[] => {
    const ids = blocked.flatMap((job) => (headingOf(job) === heading ? blockedJobText(job) : []))
    return ids.length > MAX_IDS ? [...ids.slice(0, MAX_IDS), MORE] : ids
  }
  return [
    ...listOf('These steps run again, with new idempotency keys:', namesOf(repeated)),
    ...listOf(
      'These steps completed after the failure. The retry does not undo them:',
      namesOf(afterFailure),
    ),
    ...[...new Set(blocked.map(headingOf))].flatMap((heading) => listOf(heading, idsOf(heading))),
    ...(superseded === undefined ? [] : [`${superseded} of ${matched} ${SUPERSEDED}`]),
    ...(skipped === undefined
      ? []
      : [
          `Skipped ${skipped} of ${matched}${blocked.length === 0 ? ': they have no such step' : ''}.`,
        ]),
  ]
}

function headingOf({ reason, workflow, isCaught, isInDoubt }: BlockedJob): string {
  if (isInDoubt) return IN_DOUBT
  if (isCaught) return CAUGHT
  return reason === 'hook-has-run' && workflow !== undefined ? BLOCKED_BY_PARENT : BLOCKED[reason]
}

function namesOf(steps: readonly KindStep[] = []): readonly string[] {
  return steps.map(({ kind, step }) => `${kind}: ${step}`)
}

function listOf(heading: string, items: readonly string[]): readonly string[] {
  return items.length === 0 ? [] : [heading, ...items.map((item) => `  ${item}`)]
}
