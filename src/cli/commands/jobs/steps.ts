import type { Command } from 'commander'
import type { JobStep, Mill } from '../../../index.ts'
import { EXIT_OK } from '../../exit-code.ts'
import type { ExitCode } from '../../exit-code.ts'
import { printJobNotFound } from '../../output/job-not-found.ts'
import type { Output } from '../../output/output.ts'
import { runReadOnly } from '../../run-command.ts'
import { stepTable } from '../../output/step-text.ts'

export function addStepsCommand(group: Command): void {
  group
    .command('steps')
    .description('show the steps of a workflow; exits with 1 if there is no such job')
    .argument('<id>')
    .action((id: string, _options: object, command: Command) =>
      runReadOnly(command, (mill, { output }) => printSteps(mill, output, id)),
    )
}

// The time to format a table grows faster than its number of rows.
const ROWS_PER_TABLE = 500

async function printSteps(mill: Mill, output: Output, id: string): Promise<ExitCode> {
  const job = await mill.jobs.get(id)
  if (job === null) return printJobNotFound(output, id)
  const steps: JobStep[] = []
  for await (const step of mill.jobs.steps(id)) {
    if (output.isJson) output.record(step)
    else steps.push(step)
  }
  if (!output.isJson && steps.length === 0) output.text('no steps are recorded')
  for (let start = 0; start < steps.length; start += ROWS_PER_TABLE) {
    output.text(stepTable(steps.slice(start, start + ROWS_PER_TABLE), 'finishedAt' in job))
  }
  return EXIT_OK
}
