import type { Command } from 'commander'
import type { LockRecord } from '../../index.ts'
import { DONE, NO } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { table } from '../output/output.ts'
import type { Output } from '../output/output.ts'
import { runReading, runWithMill } from '../run-command.ts'
import { addSaidOptions, saidOf } from '../input/decision-options.ts'
import type { SaidFlags } from '../input/decision-options.ts'
import { countOption } from '../input/values.ts'

export function addLocksCommands(program: Command): void {
  const group = program.command('locks').description('inspect locks, and release one manually')
  group
    .command('list')
    .description('list the locks that are held, and the number of waiters for each')
    .option('--after <name>', 'only names after this one')
    .option('--limit <number>', 'the maximum number of locks, at most 1000', '1000')
    .action((given: ListFlags, command: Command) => {
      const limit = countOption('--limit', given.limit, 1)
      return runReading(command, async (mill, { output }) => {
        const locks = await mill.locks.list({ after: given.after, limit })
        return list(locks, output)
      })
    })
  addSaidOptions(group.command('release'))
    .description('force the release of a lock; exits with 1 if it was not held')
    .argument('<name>')
    .action((name: string, given: SaidFlags, command: Command) =>
      runWithMill(command, async (mill, { output }) => {
        const released = await mill.locks.release(name, saidOf(given))
        output.document(
          { name, released },
          () => `${name} ${released ? 'released' : 'was not held'}`,
        )
        return released ? DONE : NO
      }),
    )
}

interface ListFlags {
  readonly after?: string
  readonly limit: string
}

function list(locks: readonly LockRecord[], output: Output): ExitCode {
  if (output.isJson) for (const each of locks) output.record(each)
  else output.text(locks.length === 0 ? 'no locks' : lockTable(locks))
  return DONE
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
