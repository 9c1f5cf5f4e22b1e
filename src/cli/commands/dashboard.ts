import { Option } from 'commander'
import type { Command } from 'commander'
import { open } from '../../index.ts'
import type { Fleet, Mill } from '../../index.ts'
import type { Subject } from '../dashboard/serve.ts'
import type { Output } from '../output/output.ts'
import { clientOptions, requireExistingDatabase } from '../input/config.ts'
import { runCommand } from '../run-command.ts'
import { portOption, hostOption } from '../input/values.ts'
import { warnIfIgnored } from '../input/option-warnings.ts'
import { createTargetOption } from '../input/targets.ts'
import type { TargetFlags } from '../input/targets.ts'

export function addDashboardCommand(program: Command): void {
  program
    .command('dashboard')
    .description('serve the web dashboard until Ctrl-C')
    .option('--port <number>', 'the port (default: 4311, or the next free one)')
    .option(
      '--host <address>',
      'the address to listen on; a non-loopback address requires MILLRACE_DASHBOARD_PASSWORD',
      '127.0.0.1',
    )
    .option('--read-only', 'disable all actions that change data')
    .addOption(
      new Option('--allow-delete', 'allow deleting jobs and removing schedules').conflicts(
        'readOnly',
      ),
    )
    .option('--show-output', 'show what jobs emit on their pages')
    .option('--title <text>', 'shown in the header (default: the name of the database)')
    .option('--demo', 'show a simulated shop; no database is needed')
    .addOption(createTargetOption())
    .action((flags: DashboardFlags, command: Command) =>
      runCommand(
        command,
        async ({ config, output }) => {
          const serve = await prepareServer(flags, output)
          if (flags.demo === true) {
            warnIfIgnored(command, 'database', 'with --demo')
            const { openShop } = await import('../dashboard/demo/open-shop.ts')
            output.info('Generating demo data. This takes a few seconds.')
            await using shop = await openShop()
            return await serve(shop.mill, SHOP)
          }
          const database = requireExistingDatabase(config)
          const { schema, prefix, listenUrl } = config
          const options = {
            schema,
            prefix,
            listenUrl,
            migrate: 'check',
            documents: 'text',
          } as const
          await using mill = await open(database, { ...clientOptions(config), ...options })
          return await serve(mill, {
            database: config.database ?? '',
            schema,
            member: config.member?.name,
          })
        },
        async ({ openExistingFleet }, invocation) => {
          const serve = await prepareServer(flags, invocation.output)
          await using fleet = await openExistingFleet(invocation)
          await serve(fleet, { database: '', schema: undefined, fleet: invocation.fleet.path })
        },
      ),
    )
}

/** Checks the options before a database is opened. */
async function prepareServer(
  flags: DashboardFlags,
  output: Output,
): Promise<(source: Mill | Fleet, subject: Subject) => Promise<void>> {
  // Imported here, because no other command needs a server.
  const { serveDashboard, serveSettings } = await import('../dashboard/serve.ts')
  const settings = serveSettings({
    ...flags,
    targets: flags.target,
    host: hostOption(flags.host),
    port: flags.port === undefined ? undefined : portOption(flags.port),
    password: process.env['MILLRACE_DASHBOARD_PASSWORD'],
  })
  return (source, subject) => serveDashboard(source, { ...settings, ...subject }, output)
}

const SHOP = { database: 'demo', schema: undefined, allowDelete: true, showOutput: true } as const

interface DashboardFlags extends TargetFlags {
  readonly port?: string
  readonly host: string
  readonly readOnly?: boolean
  readonly allowDelete?: boolean
  readonly showOutput?: boolean
  readonly title?: string
  readonly demo?: boolean
}
