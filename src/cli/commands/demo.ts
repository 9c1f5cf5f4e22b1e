import type { Command } from 'commander'
import { InvalidOptionError } from '../../errors.ts'
import type { Config } from '../input/config.ts'
import { runCommand } from '../run-command.ts'

export function addDemoCommand(program: Command): void {
  program
    .command('demo')
    .description(
      'process 329 GitHub webhooks and check the result, on an embedded database or with --database on a server; exits with 1 if the result is wrong',
    )
    .option('--remove', 'only drop what an earlier demo left on the server')
    .action((options: { remove?: boolean }, command: Command) =>
      runCommand(command, async ({ config, output }) => {
        const invocation = { config: withoutDatabaseUrl(config, command), output }
        // Imported here, because no other command needs the demo and its progress bar.
        const { removeDemo, runDemo } = await import('../demo/run-demo.ts')
        if (options.remove !== true) return runDemo(invocation)
        requireServer(invocation.config)
        return removeDemo(invocation)
      }),
    )
}

// DATABASE_URL is probably a real database. So the demo ignores it, and uses a server only if you
// pass --database.
function withoutDatabaseUrl(config: Config, command: Command): Config {
  const isNamed = command.getOptionValueSourceWithGlobals('database') === 'cli'
  return isNamed ? config : { ...config, database: undefined }
}

function requireServer({ database }: Config): void {
  if (database !== undefined) return
  throw new InvalidOptionError(
    '--remove',
    true,
    'specify the server: --database postgres://user@host/name. If the demo used an embedded database, delete its directory.',
  )
}
