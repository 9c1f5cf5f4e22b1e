import type { Schema } from '../schema.ts'

// The types and methods of streams that every producer has. They are declared here, below `jobs`
// and `worker`, so that `run.transaction` can offer them without importing `streams/`, where they
// are implemented.

/** The types of a stream. TypeScript infers them from the options of `defineStream`. */
export interface StreamTypes {
  name: string
  input: unknown
  data: unknown
}

/** A stream: its name and the type of its events. Created by `defineStream`. */
export interface StreamDefinition<T extends StreamTypes = StreamTypes> {
  readonly name: T['name']
  readonly '~stream'?: T | undefined
}

type TypesOf<S extends StreamDefinition> = NonNullable<S['~stream']>

/** The type of the data that `publish` accepts for a stream. */
export type EventIn<S extends StreamDefinition> = TypesOf<S>['input']

/** The type of the data that a stream's consumers receive: the output of its schema. */
export type DataOf<S extends StreamDefinition> = TypesOf<S>['data']

/** The name of a stream and the schema of its events, for code that publishes and reads. */
export interface StreamSource {
  readonly name: string
  readonly data: Schema
}

/** Options for `publish`. */
export interface PublishOptions {
  /** A key for what the event is about, such as an order id: 1 to 1 000 bytes. Default: none. */
  key?: string | undefined
  /**
   * A custom event id, which must be a ULID. Publishing the same id to the same stream again has no
   * effect. Default: a new id.
   */
  id?: string | undefined
}

/**
 * The result of `publish`. The event gets its offset after the commit: see `mill.streams.offset`.
 */
export interface Published {
  readonly id: string
}

/** One event for `publishMany`. */
export type EventToPublish<S extends StreamDefinition> = { data: EventIn<S> } & PublishOptions

/** The methods of a producer that write to streams. */
export interface EventProducer {
  /**
   * Publishes an event and returns its id. Resolves when the event is committed; in your own
   * transaction, when it is written. The event gets its offset after the commit
   * (`mill.streams.offset`). Publishing the same `id` again has no effect, unless the first event
   * was trimmed.
   *
   * Throws `InvalidInputError`, `InvalidOptionError`, `InvalidNameError` or `PayloadTooLargeError`
   * before anything is written, and `DatabaseError` if the database is not available for 10
   * seconds.
   *
   * @example
   * ```ts
   * await mill.publish(orders, { orderId, status: 'paid' }, { key: orderId })
   * ```
   */
  publish<S extends StreamDefinition>(
    stream: S,
    data: EventIn<S>,
    options?: PublishOptions,
  ): Promise<Published>
  /**
   * Publishes any number of events in order, atomically. An array or a Set is taken as it is at the
   * call, and an iterator is read lazily. Each statement writes up to 5 000 events. Throws the same
   * errors as `publish`.
   *
   * @example
   * ```ts
   * await mill.publishMany(orders, [
   *   { data: { orderId: 'A-7', status: 'paid' } },
   *   { data: { orderId: 'A-8', status: 'placed' }, key: 'A-8' },
   * ])
   * ```
   */
  publishMany<S extends StreamDefinition>(
    stream: S,
    events: Iterable<EventToPublish<S>> | AsyncIterable<EventToPublish<S>>,
  ): Promise<readonly Published[]>
  /**
   * Saves the offset of the consumer named `as`. Call it in the transaction that writes the effects
   * of the events. An offset smaller than the saved one changes nothing. Throws
   * `InvalidOptionError` if the stream has no such offset yet.
   *
   * Do not subscribe under the same name, because the transaction would block the renewal of the
   * subscription's lease. To process each event exactly once, use `mill.consume`.
   *
   * @example
   * ```ts
   * for (const event of await mill.streams.read(orders, { after: 100 })) {
   *   await sql.begin(async (tx) => {
   *     await tx`update totals set orders = orders + 1`
   *     await mill.in(tx).saveOffset(orders, 'totals', event.offset)
   *   })
   * }
   * ```
   */
  saveOffset(stream: StreamDefinition, as: string, offset: number): Promise<void>
}
