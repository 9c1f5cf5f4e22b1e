import type { Command } from 'commander'
import { formatCount } from '../../../core/format/quantities.ts'
import { messageLine } from '../../../core/query-errors.ts'
import type { ExplainReport, ExplainReason, JobRecord, Mill } from '../../../index.ts'
import { groupCell, oneLine } from '../../output/output.ts'
import { hookOf } from '../../output/related-details.ts'
import { runReadOnly } from '../../run-command.ts'

export function addExplainCommand(group: Command): void {
  group
    .command('explain')
    .description('explain why a job is not running; exits with 1 if there is no such job')
    .argument('<id>')
    .action((id: string, _options: object, command: Command) =>
      runReadOnly(command, async (mill, { output }) => {
        const report = await mill.jobs.explain(id)
        const job = output.isJson ? null : await mill.jobs.get(id)
        const details = job === null ? [] : await detailsOf(mill, job)
        output.document(report, () => explainText(report, details))
      }),
    )
}

/** The main reason as a sentence, then the other reasons and the details. */
function explainText({ summary, reasons }: ExplainReport, details: readonly string[]): string {
  const others = reasons.slice(1).map((reason) => `also: ${otherReasonText(reason)}`)
  return [summary, ...others, ...details].map(oneLine).join('\n  ')
}

async function detailsOf(mill: Mill, job: JobRecord): Promise<readonly string[]> {
  const details = {
    group: job.group === undefined ? undefined : groupCell(job.group),
    'lease ends': job.state === 'running' ? job.leaseEndsAt.toISOString() : undefined,
    // `jobs show` prints the whole message.
    error: job.state === 'dead' && job.error !== null ? messageLine(job.error.message) : undefined,
    hook: await hookOf(mill, job),
  }
  return Object.entries(details).flatMap(([name, text]) =>
    text === undefined ? [] : `${name}: ${text}`,
  )
}

function otherReasonText(reason: ExplainReason): string {
  const limit = 'limit' in reason ? reason.limit : undefined
  if (limit === undefined) return shortReasonText(reason)
  const until = 'dueAt' in reason ? ` until ${reason.dueAt.toISOString()}` : ''
  return `${queueText(limit.group)} is ${limit.type === 'hold' ? 'on hold' : `at its ${limit.type} limit`}${until}`
}

function shortReasonText(reason: ExplainReason): string {
  switch (reason.code) {
    case 'not-due':
      if (reason.suspended !== undefined) return 'it is suspended'
      return `it is due at ${reason.dueAt.toISOString()} (${reason.because})`
    case 'queue-paused':
      return `${queueText(reason.group)} has been paused since ${reason.since.toISOString()}`
    case 'no-worker':
      return `no running worker takes kind "${reason.kind}" from queue "${reason.queue}"`
    case 'kind-at-cap':
      return `its kind is at its limit: ${reason.running} of ${reason.cap} are running`
    case 'queue-at-cap':
      return `its queue is at its limit: ${reason.running} of ${reason.cap} slots are taken`
    case 'worker-full':
      return `all its workers are full: ${reason.running} of ${reason.cap} slots are taken`
    case 'behind':
      return `it is behind ${formatCount(reason.ahead, 'due job')}`
    case 'key-held':
      return `it waits for job ${reason.by} of the same key`
    case 'key-halted':
      return `job ${reason.by} is dead and stops its key`
    case 'refused':
      return `its run was refused (${reason.mistake})`
    case 'expired':
      return `it expired at ${reason.expiresAt.toISOString()}`
  }
}

function queueText(group: string | undefined): string {
  return group === undefined ? 'its queue' : `group ${JSON.stringify(group)}`
}
