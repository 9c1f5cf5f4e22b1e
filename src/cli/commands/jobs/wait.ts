import type { Command } from 'commander'
import type { Mill } from '../../../index.ts'
import { DONE, NO } from '../../exit-code.ts'
import type { ExitCode } from '../../exit-code.ts'
import { jobFacts } from '../../output/job-text.ts'
import { runWithMill } from '../../run-command.ts'
import type { Invocation } from '../../run-command.ts'
import { durationOption } from '../../input/values.ts'

export function addWaitCommand(group: Command): void {
  group
    .command('wait')
    .description('wait until a job has ended, and show it; exits with 1 if it was not completed')
    .argument('<id>')
    .option('--timeout <duration>', 'how long to wait: 30s, 5m (default: no limit)')
    .action((id: string, given: { readonly timeout?: string }, command: Command) => {
      const timeout =
        given.timeout === undefined ? undefined : durationOption('--timeout', given.timeout)
      const work = async (mill: Mill, { output }: Invocation): Promise<ExitCode> => {
        const job = await mill.jobs.wait(id, { timeout })
        output.document(job, () => jobFacts(job))
        return job.state === 'completed' ? DONE : NO
      }
      return runWithMill(command, work, { documents: 'text' })
    })
}
