import { storedOption } from '../core/job-options.ts'
import type { MessageOf, OutboxDefinition } from '../core/contracts/message-producer.ts'
import { isFunction } from '../core/objects.ts'
import { InvalidOptionError } from '../errors.ts'
import type { JobKind } from '../jobs/define/kind.ts'
import { breakerHostOf, withBreakerHost } from './breaker-host.ts'
import type { Run } from './run/handler/public-types.ts'
import { stampedOn } from './run/handler/stamped.ts'

/** One attempt to deliver an outbox message: the second argument of the delivery function. */
export interface Delivery {
  /** The id of the message, the same for every attempt: use it as an idempotency key. */
  readonly id: string
  /** The ordering key: messages with the same key are delivered in order. Null if there is none. */
  readonly key: string | null
  /** The group (such as a tenant) within the queue. Absent if there is none. */
  readonly group?: string
  /** The name of the fleet member that stores the message. Absent outside a fleet. */
  readonly member?: string
  /** The number of this attempt across all workers, starting at 1. */
  readonly number: number
  /** How many attempts failed before this one. */
  readonly failures: number
  /**
   * Aborts on shutdown, cancellation or timeout, or when another worker has taken over the message.
   */
  readonly signal: AbortSignal
  /** When this attempt times out. Null without a `timeout`, a key or a concurrency limit. */
  readonly deadline: Date | null
  /** Stores a string of at most 8 kB in the record of this attempt. */
  note(text: string): void
}

/**
 * A function that delivers one outbox message. If it returns, the message counts as delivered,
 * whatever the return value. If it throws, the worker retries according to the outbox's `retry`
 * option. Throw `RetryIn` to choose the delay, or `GiveUp` to stop retrying.
 */
export type Deliver<O extends OutboxDefinition> = (
  message: MessageOf<O>,
  delivery: Delivery,
) => unknown

/** The handler for the kind of an outbox. */
export function deliveryHandler(
  kind: JobKind,
  deliver: unknown,
): (message: unknown, run: Run) => Promise<void> {
  if (!isFunction(deliver)) {
    throw new InvalidOptionError('deliver', deliver, `pass a function for outbox "${kind.name}"`)
  }
  return async (message, run) => {
    await deliver(message, deliveryOf(run))
  }
}

function deliveryOf(run: Run): Delivery {
  const { id, group, member, number, failures, deadline } = run
  const key = stampedKey(stampedOn(run))
  const delivery: Delivery = {
    id,
    key,
    ...(group !== undefined && { group }),
    ...(member !== undefined && { member }),
    number,
    failures,
    // Lazy, because a shutdown treats errors differently once the signal was read.
    get signal() {
      return run.signal
    },
    deadline,
    note: (text) => run.note(text),
  }
  return withBreakerHost(delivery, () => breakerHostOf(run))
}

function stampedKey(options: string | null): string | null {
  const key = storedOption(options, 'key')
  return typeof key === 'string' ? key : null
}
