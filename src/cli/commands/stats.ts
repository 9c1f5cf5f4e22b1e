import { setTimeout as pause } from 'node:timers/promises'
import type { Command } from 'commander'
import { shutdownSignal } from '../../index.ts'
import type { Mill, Stats } from '../../index.ts'
import { DONE, NO } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { findingsText } from '../output/findings-text.ts'
import type { Output } from '../output/output.ts'
import { runReading } from '../run-command.ts'
import { statsText } from '../output/stats-text.ts'
import { withReconnects } from '../reconnect.ts'
import { warnIfGiven } from '../input/option-warnings.ts'
import { durationOption } from '../input/values.ts'

export function addStatsCommand(program: Command): void {
  program
    .command('stats')
    .description('show how many jobs are due, scheduled, running and dead, by queue and kind')
    .option('-w, --watch', 'refresh until you stop it')
    .option('--every <duration>', 'the refresh interval of --watch', '2s')
    .option('--attention', 'list only what needs attention; exits with 1 if there is anything')
    .action((given: StatsFlags, command: Command) => {
      const everyMs = durationOption('--every', given.every)
      if (given.attention === true) warnIfGiven(command, 'watch', 'with --attention')
      if (given.watch !== true) warnIfGiven(command, 'every', 'without --watch')
      return runReading(command, (mill, { output }) => {
        if (given.attention === true) return showAttention(mill, output)
        return given.watch === true ? watch(mill, output, everyMs) : show(mill, output)
      })
    })
}

interface StatsFlags {
  readonly watch?: boolean
  readonly every: string
  readonly attention?: boolean
}

async function show(mill: Mill, output: Output): Promise<ExitCode> {
  const stats = await mill.jobs.stats()
  output.document(stats, () => statsText(stats))
  return DONE
}

async function showAttention(mill: Mill, output: Output): Promise<ExitCode> {
  const findings = await mill.health.attention()
  output.document(findings, () =>
    findings.length === 0 ? 'nothing needs attention' : findingsText(findings),
  )
  return findings.length === 0 ? DONE : NO
}

async function watch(mill: Mill, output: Output, everyMs: number): Promise<ExitCode> {
  const signal = shutdownSignal()
  while (!signal.aborted) {
    print(await withReconnects(signal, mill.jobs.stats), output)
    // Ctrl-C ends the pause, and then the loop.
    await pause(everyMs, undefined, { signal }).catch(() => undefined)
  }
  return DONE
}

function print(stats: Stats, output: Output): void {
  if (output.isJson) output.record(stats)
  else output.screen(statsText(stats))
}
