import { dateFrom } from '../core/time/instant-text.ts'
import type { OutboxDefinition } from '../core/contracts/message-producer.ts'
import { checkKey, checkName } from '../core/names.ts'
import type { Runner } from '../database/connections/executor.ts'
import { decisionParams } from '../journal/decisions.ts'
import type { DecisionOptions } from '../journal/decisions.ts'
import type { Count } from '../jobs/stats/stats.ts'
import { listOutboxes } from './list-statements.ts'
import type { OutboxRow } from './list-statements.ts'
import { haltedKeys, skipHalted } from './outbox-admin-statements.ts'
import { outboxSource } from './outbox.ts'

/** A key whose messages wait because one is dead and the outbox has `onDead: 'halt'`. */
export interface HaltedKey {
  readonly outbox: string
  readonly key: string
  /**
   * The dead message. `mill.jobs.get(id)` shows why it is dead, `mill.jobs.retry(id)` sends it
   * again.
   */
  readonly id: string
  readonly deadSince: Date
  /** How many later messages wait. Counts to 1 000 at most. */
  readonly waiting: number
}

/** An outbox with messages that have a key and are not delivered yet. */
export interface OutboxNumbers {
  readonly outbox: string
  /** Messages that wait for their turn, for a worker or for a retry. */
  readonly waiting: Count
  /** Messages that a worker delivers at this moment, also those without a key. */
  readonly running: number
  /** Keys with such messages. */
  readonly keys: Count
  /** Keys that a dead message halts. `halted()` lists them. */
  readonly halted: Count
}

/** Shows outboxes, and continues halted keys. Messages are jobs, so everything else is in `mill.jobs`. */
export interface Outboxes {
  /**
   * Lists the outboxes with messages that wait, run or are halted, in the order of their names; at most
   * 1 000. It counts 20 000 messages at most, the same number of each outbox. Messages without a key are
   * plain jobs: an outbox that has only such messages is not listed.
   *
   * @example
   * for (const { outbox, waiting, halted } of await mill.outboxes.list()) {
   *   console.log(`${outbox}: ${waiting.value} messages wait, ${halted.value} keys are halted`)
   * }
   */
  list(): Promise<readonly OutboxNumbers[]>
  /**
   * Lists the halted keys of one outbox, or of all; at most 1 000.
   *
   * @example
   * for (const { key, id, waiting } of await mill.outboxes.halted(webhooks)) {
   *   console.log(`${key}: ${waiting} wait for ${id}`)
   * }
   */
  halted(outbox?: OutboxDefinition | string): Promise<readonly HaltedKey[]>
  /**
   * Skips the dead message of a halted key, so that later ones are delivered. The message stays
   * dead. If you send it again, it goes before those that still wait.
   *
   * Returns the message that was skipped, or null if the key is not halted. Throws
   * `InvalidNameError`.
   *
   * @example
   * await mill.outboxes.skip(webhooks, 'order-7')
   */
  skip(outbox: OutboxDefinition | string, key: string): Promise<{ readonly id: string } | null>
  /** The same, and records who does it and why: see `mill.decisions`. */
  skip(
    outbox: OutboxDefinition | string,
    key: string,
    options?: DecisionOptions,
  ): Promise<{ readonly id: string } | null>
}

export interface OutboxesOptions {
  readonly runner: () => Runner
  readonly hintUntil: () => string
}

const MAX_HALTED_KEYS = 1_000
const MAX_OUTBOXES = 1_000
const MAX_COUNTED_MESSAGES = 20_000

export function createOutboxes({ runner, hintUntil }: OutboxesOptions): Outboxes {
  return {
    async list() {
      const rows = await runner().run(listOutboxes, {
        most: MAX_OUTBOXES,
        bound: MAX_COUNTED_MESSAGES,
      })
      return rows.map(numbersOf)
    },
    async halted(outbox) {
      const name = outbox === undefined ? null : nameOf(outbox)
      const rows = await runner().run(haltedKeys, { outbox: name, most: MAX_HALTED_KEYS })
      return rows.map(({ dead_since: since, ...row }) => ({ ...row, deadSince: dateFrom(since) }))
    },
    async skip(outbox: OutboxDefinition | string, key: string, ...rest: unknown[]) {
      const decision = decisionParams('skip()', rest)
      const params = { outbox: nameOf(outbox), key: checkKey('key', key) }
      const [row] = await runner().run(skipHalted, {
        ...params,
        ...decision,
        hint_until: hintUntil(),
      })
      return row ?? null
    },
  }
}

function numbersOf({ outbox, waiting, running, keys, halted, ...row }: OutboxRow): OutboxNumbers {
  const [ofMessages, ofKeys] = [!row.has_more_messages, !row.has_more_keys]
  return {
    outbox,
    waiting: { value: waiting, exact: ofMessages },
    running,
    keys: { value: keys, exact: ofKeys },
    halted: { value: halted, exact: ofKeys },
  }
}

function nameOf(outbox: OutboxDefinition | string): string {
  return typeof outbox === 'string' ? checkName('outbox', outbox) : outboxSource(outbox).kind.name
}
