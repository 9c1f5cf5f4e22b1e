import type { Command } from 'commander'
import { cappedCount, MAX_HALTED_KEYS, MAX_WAITING_MESSAGES } from '../../core/counts.ts'
import type { HaltedKey, OutboxNumbers } from '../../index.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import { table } from '../output/output.ts'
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
        output.list(await mill.outboxes.list(), 'no messages with a key', numbersText),
      ),
    )
  group
    .command('halted')
    .description(
      'list keys that a dead message has halted; "millrace jobs retry <id>" sends it again',
    )
    .argument('[outbox]')
    .action((outbox: string | undefined, _options: object, command: Command) =>
      runReadOnly(command, async (mill, { output }) => {
        const keys = await mill.outboxes.halted(outbox)
        output.list(keys, 'no halted keys', keysText)
        if (keys.length >= MAX_HALTED_KEYS)
          output.info(`Only the first ${MAX_HALTED_KEYS} halted keys are listed.`)
      }),
    )
  addDecisionOptions(group.command('skip'))
    .description(
      'resume a key with its next message; the dead one stays dead; exits with 1 if the key was not halted',
    )
    .argument('<outbox>')
    .argument('<key>')
    .action((...[outbox, key, flags, command]: Arguments) =>
      runWithMill(command, async (mill, { output }) => {
        const skipped = await mill.outboxes.skip(outbox, key, decisionFromFlags(flags))
        const id = skipped?.id ?? null
        output.line({ outbox, key, skipped: id }, () =>
          id === null ? `key ${key} is not halted` : `key ${key} continues without ${id}`,
        )
        return id === null ? EXIT_NEGATIVE : EXIT_OK
      }),
    )
}

type Arguments = [outbox: string, key: string, flags: DecisionFlags, command: Command]

function numbersText(outboxes: readonly OutboxNumbers[]): string {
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
  return table(
    ['outbox', 'key', 'dead message', 'since', 'waiting'],
    keys.map((each) => [
      each.outbox,
      each.key,
      each.id,
      each.deadSince,
      countText(cappedCount(each.waiting, MAX_WAITING_MESSAGES)),
    ]),
  )
}
