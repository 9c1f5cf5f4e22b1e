import { setTimeout as pause } from 'node:timers/promises'
import type { Command } from 'commander'
import { shutdownSignal } from '../../../index.ts'
import type { LogLine, Mill } from '../../../index.ts'
import { EXIT_OK } from '../../exit-code.ts'
import type { ExitCode } from '../../exit-code.ts'
import { printJobNotFound } from '../../output/job-not-found.ts'
import { printable } from '../../output/output.ts'
import type { Output } from '../../output/output.ts'
import { withReconnects } from '../../reconnect.ts'
import { runReadOnly } from '../../run-command.ts'

const POLL_INTERVAL_MS = 300

export function addLogCommand(group: Command): void {
  group
    .command('log')
    .description('show what a job wrote with run.log; exits with 1 if there is no such job')
    .argument('<id>')
    .option('-f, --follow', 'print new lines until the job has ended')
    .action((id: string, flags: { readonly follow?: boolean }, command: Command) =>
      runReadOnly(command, (mill, { output }) =>
        printLog(mill, output, { id, follows: flags.follow === true }),
      ),
    )
}

async function printLog(
  mill: Mill,
  output: Output,
  { id, follows }: { readonly id: string; readonly follows: boolean },
): Promise<ExitCode> {
  let cursor: string | undefined

  /** Reads the state first, so that no line of a job that has just ended is left out. */
  async function printNewLines(): Promise<'unknown' | 'live' | 'ended'> {
    const job = await mill.jobs.get(id)
    if (job === null) return 'unknown'
    for await (const line of mill.jobs.log(id, { cursor })) {
      print(line, output)
      cursor = line.cursor
    }
    return 'finishedAt' in job ? 'ended' : 'live'
  }

  let state = await printNewLines()
  if (follows && state === 'live') {
    const signal = shutdownSignal()
    while (state === 'live' && !signal.aborted) {
      await pause(POLL_INTERVAL_MS, undefined, { signal }).catch(() => undefined)
      state = await withReconnects(signal, printNewLines)
    }
  }
  if (state === 'unknown') return printJobNotFound(output, id)
  if (cursor === undefined) output.info('no lines are logged')
  return EXIT_OK
}

function print({ at, run, text }: LogLine, output: Output): void {
  if (output.isJson) output.record({ at, run, text })
  // Indented, so that a line cannot pass for two.
  else output.text(`${at.toISOString()}  run ${run}  ${printable(text).replaceAll('\n', '\n    ')}`)
}
