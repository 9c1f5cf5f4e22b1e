import type { Schema } from '../schema.ts'

/**
 * The types and methods of streams that every producer has. They are declared here, below `jobs`
 * and `worker`, so that `run.transaction` can offer them without importing `streams/`, where they
 * are implemented.
 */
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

/** What you pass to `publish`. */
export type EventIn<S extends StreamDefinition> = TypesOf<S>['input']

/** What consumers get: the output of the schema. */
export type DataOf<S extends StreamDefinition> = TypesOf<S>['data']

/** The name of a stream and the schema of its events, for code that publishes and reads. */
export interface StreamSource {
  readonly name: string
  readonly data: Schema
}

export interface PublishOptions {
  /** What the event is about, for example an order: a string of 1 to 1 000 bytes. Default none. */
  key?: string | undefined
  /**
   * Your own id, a ULID. Publishing the same id to the same stream again has no effect. Default a new
   * one.
   */
  id?: string | undefined
}

/** A published event. It gets its offset after the commit: `mill.streams.offset`. */
export interface Published {
  readonly id: string
}

/** One event for `publishMany`. */
export type EventToPublish<S extends StreamDefinition> = { data: EventIn<S> } & PublishOptions

/** The methods for streams that also work in your transaction. */
export interface EventProducer {
  /**
   * Publishes an event and returns its id. Resolves when the event is committed; in your own
   * transaction, when it is written. The event gets its offset after the commit
   * (`mill.streams.offset`). Publishing the same `id` again has no effect, unless the first event was
   * trimmed.
   *
   * Throws `InvalidInputError`, `InvalidOptionError`, `InvalidNameError` or `PayloadTooLargeError`
   * before anything is written, and `DatabaseError` if the database is not available for 10 seconds.
   *
   * @example
   * await mill.publish(orders, { order: 7, status: 'paid' }, { key: 'order-7' })
   */
  publish<S extends StreamDefinition>(
    stream: S,
    data: EventIn<S>,
    options?: PublishOptions,
  ): Promise<Published>
  /**
   * Publishes any number of events in their order: all of them, or none if one fails. The iterable is
   * read as needed, and each statement writes up to 5 000 events. Throws the same errors as
   * `publish`.
   *
   * @example
   * await mill.publishMany(orders, [{ data: { order: 7 } }, { data: { order: 8 }, key: 'order-8' }])
   */
  publishMany<S extends StreamDefinition>(
    stream: S,
    events: Iterable<EventToPublish<S>> | AsyncIterable<EventToPublish<S>>,
  ): Promise<readonly Published[]>
  /**
   * Saves how far the consumer `as` has read. Call it in the transaction that writes the effects of
   * the events. An offset smaller than the saved one changes nothing. Throws `InvalidOptionError` if
   * the stream has no such offset yet.
   *
   * @example
   * await sql.begin(async (tx) => mill.in(tx).saveOffset(orders, 'billing', event.offset))
   */
  saveOffset(stream: StreamDefinition, as: string, offset: number): Promise<void>
}
