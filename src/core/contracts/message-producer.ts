import type { Undecided } from '../schema.ts'
import type { Duration } from '../time/duration.ts'

/**
 * The types and methods of outboxes that every producer has. They are declared here, below `jobs`,
 * so that every producer can offer them without importing `outbox/`, where they are implemented.
 */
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

/** What you pass to `send`. */
export type MessageIn<O extends OutboxDefinition> = TypesOf<O>['input']

/** A message as it is stored: as it was passed, or with `jsonOf` its JSON. */
export type StoredMessageOf<O extends OutboxDefinition> = TypesOf<O>['stored'] extends
  | { input: Undecided }
  | undefined
  ? NonNullable<TypesOf<O>['stored']>['input']
  : MessageIn<O>

/** What is delivered: the output of the schema. */
export type MessageOf<O extends OutboxDefinition> = TypesOf<O>['message']

export interface SendOptions {
  /**
   * Messages with the same key are delivered one after another, in the order of their commits. A
   * string of 1 to 1 000 bytes. Default: the key that the outbox defines, or none.
   */
  key?: string | undefined
  /**
   * How long to wait before the delivery. Later messages with the same key wait too. Default none.
   */
  delay?: Duration | undefined
  /** The group of this message. Default: that of the outbox. */
  group?: string | undefined
  /** How much of a rate limit each attempt uses. Default: that of the outbox, or 1. */
  cost?: number | undefined
}

/** A sent message. Its id is the id of its job. */
export interface Sent {
  readonly id: string
}

/** The method for outboxes that also works in your transaction. */
export interface MessageProducer {
  /**
   * Sends a message. It is stored in the database, and a worker delivers it afterwards, at least
   * once. Resolves when the message is committed; in your own transaction, when it is written. If you
   * roll back, it is not delivered.
   *
   * Throws `InvalidInputError`, `InvalidOptionError`, `InvalidNameError` or `PayloadTooLargeError`
   * before anything is written, and `DatabaseError` if the database is not available for 10 seconds.
   *
   * @example
   * await sql.begin(async (tx) => {
   *   await tx`update orders set status = 'paid' where id = ${order}`
   *   await mill.in(tx).send(webhooks, { order, status: 'paid' }, { key: `order-${order}` })
   * })
   */
  send<O extends OutboxDefinition>(
    outbox: O,
    message: MessageIn<O>,
    options?: SendOptions,
  ): Promise<Sent>
}
