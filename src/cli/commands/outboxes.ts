import type { Command } from 'commander'
import type { HaltedKey, Mill, OutboxNumbers } from '../../index.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { table } from '../output/output.ts'
import type { Output } from '../output/output.ts'
import { countText } from '../output/stats-text.ts'
import { runReadOnly, runWithMill } from '../run-command.ts'
import { addDecisionOptions, decisionFromFlags } from '../input/decision-options.ts'
import type { DecisionFlags } from '../input/decision-options.ts'

/** Messages are jobs, so other commands for them are in `millrace jobs`. */
export function addOutboxesCommands(program: Command): void {
  const group = program
    .command('outboxes')
    .description('inspect messages with a key, and resume keys that a dead message has halted')
  group
    .command('list')
    .description('list outboxes with waiting, running or halted messages')
    .action((_options: object, command: Command) =>
      runReadOnly(command, async (mill, { output }) =>
        list(await mill.outboxes.list(), output, numbersText),
      ),
    )
  group
    .command('halted')
    .description(
      'list keys that a dead message has halted; "millrace jobs retry <id>" sends it again',
    )
    .argument('[outbox]')
    .action((outbox: string | undefined, _options: object, command: Command) =>
      runReadOnly(command, async (mill, { output }) =>
        list(await mill.outboxes.halted(outbox), output, keysText),
      ),
    )
  addDecisionOptions(group.command('skip'))
    .description(
      'resume a key with its next message; the dead one stays dead; exits with 1 if the key was not halted',
    )
    .argument('<outbox>')
    .argument('<key>')
    .action((...[outbox, key, flags, command]: Arguments) =>
      runWithMill(command, (mill, { output }) => skip(mill, output, { outbox, key, flags })),
    )
}

type Arguments = [outbox: string, key: string, flags: DecisionFlags, command: Command]

function list<T extends object>(
  all: readonly T[],
  output: Output,
  text: (all: readonly T[]) => string,
): ExitCode {
  if (output.isJson) for (const each of all) output.record(each)
  else output.text(text(all))
  return EXIT_OK
}

function numbersText(outboxes: readonly OutboxNumbers[]): string {
  if (outboxes.length === 0) return 'no messages with a key'
  return table(
    ['outbox', 'waiting', 'running', 'keys', 'halted keys'],
    outboxes.map(({ outbox, waiting, running, keys, halted }) => [
      outbox,
      countText(waiting),
      running,
      countText(keys),
      countText(halted),
    ]),
  )
}

function keysText(keys: readonly HaltedKey[]): string {
  if (keys.length === 0) return 'no halted keys'
  return table(
    ['outbox', 'key', 'dead message', 'since', 'waiting'],
    keys.map((each) => [each.outbox, each.key, each.id, each.deadSince, each.waiting]),
  )
}

async function skip(
  mill: Mill,
  output: Output,
  {
    outbox,
    key,
    flags,
  }: { readonly outbox: string; readonly key: string; readonly flags: DecisionFlags },
): Promise<ExitCode> {
  const skipped = await mill.outboxes.skip(outbox, key, decisionFromFlags(flags))
  const id = skipped?.id ?? null
  output.document({ outbox, key, skipped: id }, () =>
    id === null ? `key ${key} is not halted` : `key ${key} continues without ${id}`,
  )
  return id === null ? EXIT_NEGATIVE : EXIT_OK
}
