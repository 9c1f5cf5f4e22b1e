import type {
  Database,
  DataOf,
  Duration,
  Handlers,
  InputOf,
  JobKind,
  Middleware,
  Mill,
  OpenOptions,
  OutboxDefinition,
  PendingJob,
  StreamDefinition,
  StoredInputOf,
} from '../index.ts'
import type { StoredMessageOf } from '../core/contracts/message-producer.ts'
import type { Leak, LeakType, RunReport } from './reports.ts'

export interface TestMillOptions extends Pick<OpenOptions, 'maxPayload' | 'tracing' | 'events'> {
  /** Where the clock starts. Default: now. */
  now?: Date | undefined
  /**
   * Anything that `open()` takes. The test gets a schema `millrace_test_<n>` there, which no other
   * test uses at the same time. Default: an embedded database.
   */
  database?: Database | undefined
  /** Default false: tests make jobs fail on purpose, and `drain()` reports the errors. */
  logger?: OpenOptions['logger']
  /** Called at the start and whenever the clock moves. Set your fake `Date` here. */
  onTime?: ((now: Date) => unknown) | undefined
}

export interface DrainOptions {
  /**
   * Also runs what becomes due within this time. The clock jumps from each due time to the next,
   * and then to the end. Default 0: the clock does not move.
   */
  for?: Duration | undefined
  /** Throws `DrainError` if more runs than this are due, or schedules fire more often. Default 1 000. */
  limit?: number | undefined
  /** False: ignores the limits and holds of queues and groups. Default true: at one job a minute, `drain()` runs one. */
  limits?: boolean | undefined
  /**
   * Handlers that replace those of the same kinds, for example to stub the children of a workflow.
   */
  stubs?: Handlers<string> | readonly Handlers<string>[] | undefined
  /** What you pass to `mill.worker()`. The middleware of lists and handlers runs without this. */
  middleware?: readonly Middleware[] | undefined
}

export interface LeakOptions {
  /** What the test leaves on purpose. */
  ignore?: readonly LeakType[] | undefined
}

/** A value whose objects may lack properties, at any depth. Arrays keep their length. */
export type PartOf<T> = T extends object ? { readonly [Key in keyof T]?: PartOf<T[Key]> } : T

/** A client with empty tables, whose clock is frozen until the test moves it. */
export interface TestMill extends Mill {
  /** The time of the client's clock. */
  readonly now: Date
  /** The schema of the tables, for your own SQL. */
  readonly schema: string
  /** Moves the clock by a duration or to a time, in one jump. It runs no jobs. */
  advance(by: Duration | Date): void
  /**
   * Runs the due jobs that the handlers can run, one at a time, until none is left. Returns the
   * runs in order. A handler that throws is reported, and does not make this call reject.
   *
   * Throws `DrainError` if the work does not end.
   *
   * @example
   * const runs = await mill.drain(handlers, { for: '3d' }) // with retries, delays and schedules
   *
   */
  drain(
    handlers: Handlers<string> | readonly Handlers<string>[],
    options?: DrainOptions,
  ): Promise<RunReport[]>
  /** The inputs of the pending jobs of a kind, oldest first. */
  enqueued<K extends JobKind>(kind: K): Promise<StoredInputOf<K>[]>
  /** The messages of an outbox that wait for their delivery, oldest first. */
  sent<O extends OutboxDefinition>(outbox: O): Promise<StoredMessageOf<O>[]>
  /** The data of all events of a stream, oldest first. */
  published<S extends StreamDefinition>(stream: S): Promise<DataOf<S>[]>
  /**
   * Returns the oldest pending job whose input has these properties. Throws `AssertionError` if
   * there is none.
   */
  assertEnqueued<K extends JobKind>(
    kind: K,
    input?: PartOf<InputOf<K>> | PartOf<StoredInputOf<K>>,
  ): Promise<PendingJob<K>>
  /** Throws `AssertionError` if the input of a pending job has these properties. */
  assertNotEnqueued<K extends JobKind>(
    kind: K,
    input?: PartOf<InputOf<K>> | PartOf<StoredInputOf<K>>,
  ): Promise<void>
  /** What the test has left behind: unfinished and dead jobs, workers, locks and consumers. */
  leaks(options?: LeakOptions): Promise<Leak[]>
  /** Throws `AssertionError` if `leaks()` finds any. */
  assertNoLeaks(options?: LeakOptions): Promise<void>
  /** Stops workers and consumers, empties the tables, and sets the clock back to its start. */
  reset(): Promise<void>
}
