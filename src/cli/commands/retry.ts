import { createInterface } from 'node:readline/promises'
import type { Command } from 'commander'
import { InvalidOptionError } from '../../errors.ts'
import type { BlockedJob, KindStep, RetryResult } from '../../index.ts'
import { addChangeOptions, runChange } from '../change-jobs.ts'
import type { ChangeFlags, JobChange } from '../change-jobs.ts'
import { printable } from '../output.ts'

interface RetryJobsFlags extends ChangeFlags {
  readonly from?: string
  readonly yes?: boolean
  readonly force?: boolean
}

export function addRetryCommand(group: Command): void {
  addChangeOptions(group.command('retry'))
    .description('run dead and cancelled jobs again, now')
    .option(
      '--from <step>',
      'workflows: also repeat this step and all later ones, even completed ones',
    )
    .option('--yes', 'with --from: do not ask for confirmation')
    .option('--force', 'also retry workflows whose whenDead or whenCancelled job has run')
    .action((ids: readonly string[], given: RetryJobsFlags, command: Command) =>
      runChange(command, { ids, given }, retryAfterPreview(given)),
    )
}

function retryAfterPreview({ from, force, yes, dryRun }: RetryJobsFlags): JobChange {
  return {
    done: 'enqueued again:',
    apply: (mill, which, options) => mill.jobs.retry(which, { ...options, from, force }),
    async confirm(mill, which, output) {
      const preview = await mill.jobs.retry(which, { from, force, dryRun: true })
      for (const line of linesOf(preview)) output.remark(line)
      if (from === undefined || yes === true || dryRun === true || preview.matched === 0)
        return true
      return promptUser(from, output.isJson)
    },
  }
}

function linesOf({
  repeated,
  afterFailure,
  blocked = [],
  skipped,
}: RetryResult): readonly string[] {
  return [
    ...listOf('These completed steps run again, with new idempotency keys:', repeated),
    ...listOf(
      'These steps completed after the failure. The retry does not undo them:',
      afterFailure,
    ),
    ...blocked.map(({ id, reason }) => `Job ${id} is skipped: ${BLOCKED[reason]}`),
    ...((skipped ?? 0) > blocked.length
      ? [`Jobs that are blocked or lack the step do not change: ${skipped}`]
      : []),
  ]
}

const BLOCKED: Readonly<Record<BlockedJob['reason'], string>> = {
  'hook-unfinished': 'its hook, or that of a child, has not ended. Retry when it has.',
  'hook-has-run': 'a hook has run, and may have undone its steps. Check that, then add --force.',
  'hook-obsolete': 'it is a hook, and its job was retried. Add --force to run it anyway.',
}

function listOf(heading: string, steps: readonly KindStep[] | undefined): readonly string[] {
  if (steps === undefined) return []
  return [heading, ...steps.map(({ kind, step }) => printable(`  ${kind}: ${step}`))]
}

async function promptUser(from: string, isJson: boolean): Promise<boolean> {
  if (isJson || !process.stdin.isTTY) {
    const rule =
      'this can repeat completed steps, and nothing was retried. Check them with --dry-run, then add --yes.'
    throw new InvalidOptionError('--from', from, rule)
  }
  const terminal = createInterface({ input: process.stdin, output: process.stderr })
  // Ctrl+C and Ctrl+D mean no.
  const closed = new Promise<string>((resolve) => void terminal.once('close', () => resolve('')))
  const reply = await Promise.race([terminal.question('Retry? [y/N] ').catch(() => ''), closed])
  terminal.close()
  return /^y(?:es)?$/i.test(reply.trim())
}
