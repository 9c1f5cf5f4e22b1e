import type { Command } from 'commander'
import type { Mill, Rates, Stats } from '../../index.ts'
import { readDrainTimes } from '../../metrics/drain-times.ts'
import { formatNames } from '../../core/format/quantities.ts'
import { EXIT_FAILED, EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { findingsText } from '../output/findings-text.ts'
import type { Output } from '../output/output.ts'
import { runReadOnly } from '../run-command.ts'
import { statsText } from '../output/stats-text.ts'
import type { StatsReport } from '../output/stats-text.ts'
import { watch } from '../output/watch.ts'
import { warnIfIgnored } from '../input/option-warnings.ts'
import { millisecondsOption, collectValues } from '../input/values.ts'
import { createTargetOption } from '../input/targets.ts'
import type { TargetFlags } from '../input/targets.ts'

export function addStatsCommand(program: Command): void {
  program
    .command('stats')
    .description('show how many jobs are due, scheduled, running and dead, by queue and kind')
    .option('-q, --queue <name>', 'only this queue; repeatable', collectValues)
    .option('-w, --watch', 'refresh until you stop it')
    .option('--every <duration>', 'the refresh interval of --watch', '2s')
    .option('--attention', 'list only what needs attention; exits with 1 if there is anything')
    .addOption(createTargetOption())
    .action((flags: StatsFlags, command: Command) => {
      const everyMs = millisecondsOption('--every', flags.every)
      if (flags.attention === true) warnIfIgnored(command, 'watch', 'with --attention')
      if (flags.attention === true) warnIfIgnored(command, 'queue', 'with --attention')
      if (flags.attention !== true) warnIfIgnored(command, 'target', 'without --attention')
      if (flags.watch !== true) warnIfIgnored(command, 'every', 'without --watch')
      return runReadOnly(
        command,
        async (mill, { output }) => {
          if (flags.attention === true) return showAttention(mill, output, flags)
          const readReport = createReportReader(mill, flags.queue)
          async function read(): Promise<{ json: Stats; text: string }> {
            const json = await mill.jobs.stats({ queue: flags.queue })
            return { json, text: output.isJson ? '' : statsText(await readReport(json)) }
          }
          if (flags.watch === true) return watch(read, output, everyMs)
          const { json, text } = await read()
          return output.document(json, () => text)
        },
        ({ fleetStats }, invocation) => fleetStats(invocation, { ...flags, everyMs }),
      )
    })
}

interface StatsFlags extends TargetFlags {
  readonly queue?: readonly string[]
  readonly watch?: boolean
  readonly every: string
  readonly attention?: boolean
}

// The rates take a second to read with a thousand queues, and only whole minutes are shown.
const RATES_TTL_MS = 30_000

/** Adds what only the text shows to the statistics of the `chosen` queues. */
export function createReportReader(
  mill: Mill,
  chosen: readonly string[] | undefined,
): (stats: Stats) => Promise<StatsReport> {
  const isChosen = ({ queue }: { readonly queue: string }): boolean =>
    chosen?.includes(queue) ?? true
  let rates: Rates | undefined
  return async (stats) => {
    if (rates === undefined || stats.at.getTime() - rates.to.getTime() >= RATES_TTL_MS)
      rates = await mill.jobs.rates({ last: '1h', every: '1m' })
    const queues = (await mill.queues.list()).filter(isChosen)
    return {
      stats,
      rates: { ...rates, kinds: rates.kinds.filter(isChosen) },
      queues,
      drainTimes: await readDrainTimes(mill, queues, stats),
    }
  }
}

async function showAttention(
  mill: Mill,
  output: Output,
  { target }: TargetFlags,
): Promise<ExitCode> {
  const unread = new Set<string>()
  // A program cannot tell that a list is incomplete, so it gets the error.
  const onTimeout = output.isJson ? undefined : (what: string) => void unread.add(what)
  const findings = await mill.health.attention({ targets: target, onTimeout })
  if (unread.size > 0) {
    if (findings.length > 0) output.text(findingsText(findings))
    output.info(
      `The database was too slow to read ${formatNames([...unread])}, so findings may be missing. doctor names the sessions that hold locks.`,
    )
    return EXIT_FAILED
  }
  output.document(findings, () =>
    findings.length === 0 ? 'nothing needs attention' : findingsText(findings),
  )
  return findings.length === 0 ? EXIT_OK : EXIT_NEGATIVE
}
