import { Option } from 'commander'
import type { Command } from 'commander'
import { shutdownSignal } from '../../index.ts'
import type { Fleet, Mill } from '../../index.ts'
import type { Metrics, MetricsOptions } from '../../metrics/index.ts'
import { listen, closeOnAbort } from '../dashboard/listen.ts'
import type { Output } from '../output/output.ts'
import { runReadOnly } from '../run-command.ts'
import { portOption, hostOption } from '../input/values.ts'
import { warnIfIgnored } from '../input/option-warnings.ts'
import { printable } from '../output/output.ts'
import { createTargetOption } from '../input/targets.ts'
import type { TargetFlags } from '../input/targets.ts'

export function addMetricsCommand(program: Command): void {
  program
    .command('metrics')
    .description('print metrics for Prometheus, or serve them with --port until Ctrl-C')
    .option('--port <number>', 'serve them on this port, for example 9464')
    .option('--host <address>', 'the address to listen on', '127.0.0.1')
    .addOption(
      new Option('--schedules-by <label>', 'one series per name (default) or kind').choices([
        'name',
        'kind',
      ]),
    )
    .addOption(createTargetOption())
    .action((flags: MetricsFlags, command: Command) => {
      if (flags.port === undefined) warnIfIgnored(command, 'host', 'without --port')
      const host = flags.port === undefined ? flags.host : hostOption(flags.host)
      const port = flags.port === undefined ? undefined : portOption(flags.port)
      const run = async (source: Mill | Fleet, { output }: { output: Output }): Promise<void> => {
        const { metrics } = await import('../../metrics/index.ts')
        const exporter = metrics(source, { schedulesBy: flags.schedulesBy, targets: flags.target })
        await (port === undefined
          ? print(exporter, output)
          : serve(exporter, { host, port }, output))
      }
      return runReadOnly(command, run, async ({ openExistingFleet }, invocation) => {
        await using fleet = await openExistingFleet(invocation)
        await run(fleet, invocation)
      })
    })
}

interface MetricsFlags extends Pick<MetricsOptions, 'schedulesBy'>, TargetFlags {
  readonly port?: string
  readonly host: string
}

async function print(exporter: Metrics, output: Output): Promise<void> {
  const text = await exporter.text()
  // In a label, the backslash of an escape must be escaped itself.
  output.document({ text }, () => printable(text.trimEnd(), '\\\\'))
}

async function serve(
  { node }: Metrics,
  address: { readonly host: string; readonly port: number },
  output: Output,
): Promise<void> {
  const signal = shutdownSignal()
  // An import of `node:http` also loads Node's `fetch` library, which would delay every command.
  const { createServer } = process.getBuiltinModule('node:http')
  const server = createServer((request, response) => void node(request, response))
  const url = await listen(server, address)
  output.document({ url }, () => `Metrics for Prometheus: ${url}`)
  await closeOnAbort(server, signal)
}
