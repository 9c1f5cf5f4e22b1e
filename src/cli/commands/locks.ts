import type { Command } from 'commander'
import type { LockRecord } from '../../index.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import { table } from '../output/output.ts'
import { runReadOnly, runWithMill } from '../run-command.ts'
import { addDecisionOptions, decisionFromFlags } from '../input/decision-options.ts'
import type { DecisionFlags } from '../input/decision-options.ts'
import { countOption } from '../input/values.ts'

export function addLocksCommands(program: Command): void {
  const group = program.command('locks').description('inspect locks, and release one manually')
  group
    .command('list')
    .description('list the locks that are held, and the number of waiters for each')
    .option('--after <name>', 'only names after this one')
    .option('--limit <number>', 'the maximum number of locks, at most 1000', '1000')
    .action((flags: ListFlags, command: Command) => {
      const limit = countOption('--limit', flags.limit, 1)
      return runReadOnly(command, async (mill, { output }) => {
        const locks = await mill.locks.list({ after: flags.after, limit })
        output.list(locks, 'no locks', lockTable)
      })
    })
  addDecisionOptions(group.command('release'))
    .description('force the release of a lock; exits with 1 if it was not held')
    .argument('<name>')
    .option('--token <token>', 'only if its holder has this token')
    .action((name: string, flags: DecisionFlags & { token?: string }, command: Command) =>
      runWithMill(command, async (mill, { output }) => {
        const holder =
          flags.token === undefined ? {} : { token: countOption('--token', flags.token, 1) }
        const released = await mill.locks.release(name, { ...decisionFromFlags(flags), ...holder })
        const notHeld = flags.token === undefined ? 'was not held' : 'was not held with this token'
        output.line({ name, released }, () => `${name} ${released ? 'released' : notHeld}`)
        return released ? EXIT_OK : EXIT_NEGATIVE
      }),
    )
}

interface ListFlags {
  readonly after?: string
  readonly limit: string
}

function lockTable(locks: readonly LockRecord[]): string {
  return table(
    ['lock', 'owner', 'token', 'since', 'until', 'waiting'],
    locks.map((each) => [
      each.name,
      each.owner,
      each.token,
      each.acquiredAt,
      each.expiresAt,
      each.waiting,
    ]),
  )
}
