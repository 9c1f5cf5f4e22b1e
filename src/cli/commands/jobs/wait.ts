import type { Command } from 'commander'
import type { Mill } from '../../../index.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../../exit-code.ts'
import type { ExitCode } from '../../exit-code.ts'
import { jobDetails } from '../../output/job-text.ts'
import { runWithMill } from '../../run-command.ts'
import type { Invocation } from '../../run-command.ts'
import { durationOption } from '../../input/values.ts'

export function addWaitCommand(group: Command): void {
  group
    .command('wait')
    .description('wait until a job has ended, and show it; exits with 1 if it was not completed')
    .argument('<id>')
    .option('--timeout <duration>', 'how long to wait: 30s, 5m (default: no limit)')
    .action((id: string, flags: { readonly timeout?: string }, command: Command) => {
      const timeout =
        flags.timeout === undefined ? undefined : durationOption('--timeout', flags.timeout)
      const work = async (mill: Mill, { output }: Invocation): Promise<ExitCode> => {
        const job = await mill.jobs.wait(id, { timeout })
        output.document(job, () => jobDetails(job))
        return job.state === 'completed' ? EXIT_OK : EXIT_NEGATIVE
      }
      return runWithMill(command, work, { documents: 'text' })
    })
}
