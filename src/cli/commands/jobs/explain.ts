import type { Command } from 'commander'
import { reasonText } from '../../../core/format/reason-text.ts'
import { messageLine } from '../../../core/query-errors.ts'
import type { ExplainReport, JobRecord, Mill } from '../../../index.ts'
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
  const others = reasons.slice(1).map((reason) => `also: ${reasonText(reason)}`)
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
