import { decodeJson } from '../core/json.ts'
import type { MessageOf, OutboxDefinition } from '../core/contracts/message-producer.ts'
import { InvalidOptionError } from '../errors.ts'
import type { JobKind } from '../jobs/define/kind.ts'
import { STAMPED_KEY } from '../outbox/message.ts'
import { outboxSource } from '../outbox/outbox.ts'
import type { Run } from './run/run.ts'
import { stampedOn } from './run/stamped.ts'

/** One attempt to deliver a message. */
export interface Delivery {
  /** The id of the message, the same for every attempt: use it as idempotency key. */
  readonly id: string
  /** Messages of one key are delivered in order. Null: this message has no key. */
  readonly key: string | null
  /** Absent if the message has no group. */
  readonly group?: string
  /** 1 for the first attempt. Attempts of other workers count, too. */
  readonly number: number
  /** How many attempts failed before this one. */
  readonly failures: number
  /** Aborts at a shutdown, a cancel, a timeout, or when another worker has taken over the message. */
  readonly signal: AbortSignal
  /** When the `timeout` of this attempt expires; null without one. */
  readonly deadline: Date | null
  /** Stores a string of at most 8 kB in the record of this attempt. */
  note(text: string): void
}

/**
 * Delivers one message. When it returns, the message is delivered, whatever the return value. When it throws,
 * the worker tries again as the `retry` of the outbox says; throw `RetryIn` to choose the time, `GiveUp` to
 * stop trying.
 */
export type Deliver<O extends OutboxDefinition> = (
  message: MessageOf<O>,
  delivery: Delivery,
) => unknown

/** An outbox as a kind of job, and its handler. */
export interface Delivering {
  readonly kind: JobKind
  readonly handler: (message: unknown, run: Run) => Promise<void>
}

export function createDelivery(outbox: OutboxDefinition, deliver: unknown): Delivering {
  const { kind } = outboxSource(outbox)
  if (!isDeliver(deliver)) {
    throw new InvalidOptionError('deliver', deliver, `pass a function for outbox "${kind.name}"`)
  }
  return {
    kind,
    async handler(message, run) {
      await deliver(message, deliveryOf(run))
    },
  }
}

type AnyDeliver = (message: unknown, delivery: Delivery) => unknown

function isDeliver(deliver: unknown): deliver is AnyDeliver {
  return typeof deliver === 'function'
}

function deliveryOf(run: Run): Delivery {
  const { id, group, number, failures, deadline } = run
  const key = stampedKey(stampedOn(run))
  return {
    id,
    key,
    ...(group !== undefined && { group }),
    number,
    failures,
    // Lazy, because a shutdown treats errors differently once the signal was read.
    get signal() {
      return run.signal
    },
    deadline,
    note: (text) => run.note(text),
  }
}

function stampedKey(options: string | null): string | null {
  const stamped: unknown = options === null ? null : decodeJson(options)
  if (typeof stamped !== 'object' || stamped === null || !(STAMPED_KEY in stamped)) return null
  const { [STAMPED_KEY]: key } = stamped
  return typeof key === 'string' ? key : null
}
