import type { Undecided } from '../schema.ts'
import type { DurationInput } from '../time/duration.ts'

// The types and methods of outboxes that every producer has. They are declared here, below `jobs`,
// so that every producer can offer them without importing `outbox/`, where they are implemented.

/** The types of an outbox. TypeScript infers them from the options of `defineOutbox`. */
export interface MessageTypes {
  name: string
  input: unknown
  message: unknown
  stored?: unknown
}

/** An outbox: its name and the type of its messages. Created by `defineOutbox`. */
export interface OutboxDefinition<T extends MessageTypes = MessageTypes> {
  readonly name: T['name']
  readonly '~outbox'?: T | undefined
}

type TypesOf<O extends OutboxDefinition> = NonNullable<O['~outbox']>

/** The type of the message that `send` accepts for an outbox. */
export type MessageIn<O extends OutboxDefinition> = TypesOf<O>['input']

/** A message as it is stored: as it was passed, or with `jsonOf` its JSON. */
export type StoredMessageOf<O extends OutboxDefinition> = TypesOf<O>['stored'] extends
  | { input: Undecided }
  | undefined
  ? NonNullable<TypesOf<O>['stored']>['input']
  : MessageIn<O>

/** The type of the message that an outbox delivers: the output of its schema. */
export type MessageOf<O extends OutboxDefinition> = TypesOf<O>['message']

/** Options for `send`. */
export interface SendOptions {
  /**
   * The ordering key. Messages with the same key are delivered one after another, in commit order.
   * A string of 1 to 1 000 bytes. Default: the key that the outbox defines, or none.
   */
  key?: string | undefined
  /**
   * How long to wait before the delivery. Later messages with the same key wait too. Default: none.
   */
  delay?: DurationInput | undefined
  /** The group of this message. Default: the outbox's `group`. */
  group?: string | undefined
  /** How many units of a rate limit each attempt uses. Default: the outbox's `cost`, or 1. */
  cost?: number | undefined
}

/** The result of `send`. `id` identifies both the message and its job. */
export interface Sent {
  readonly id: string
}

/** The method of a producer that sends outbox messages. */
export interface MessageProducer {
  /**
   * Sends a message through an outbox. It is stored in the database, and a worker delivers it
   * afterwards, at least once. Resolves when the message is committed; in your own transaction,
   * when it is written. If you roll back, it is not delivered.
   *
   * Throws `InvalidInputError`, `InvalidOptionError`, `InvalidNameError` or `PayloadTooLargeError`
   * before anything is written, and `DatabaseError` if the database is not available for 10
   * seconds.
   *
   * @example
   * ```ts
   * await sql.begin(async (tx) => {
   *   await tx`update orders set status = 'paid' where id = ${orderId}`
   *   await mill.in(tx).send(webhooks, { orderId, status: 'paid' }, { key: orderId })
   * })
   * ```
   */
  send<O extends OutboxDefinition>(
    outbox: O,
    message: MessageIn<O>,
    options?: SendOptions,
  ): Promise<Sent>
}
