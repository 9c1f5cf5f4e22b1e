import type {
  Database,
  DataOf,
  DurationInput,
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
import type { TimeInput } from '../core/time/instant.ts'
import type { Leak, LeakType, RunReport } from './reports.ts'

/** Options for `testMill`. */
export interface TestMillOptions extends Pick<OpenOptions, 'maxPayload' | 'tracing' | 'events'> {
  /** The initial time of the clock. Default: now. */
  now?: TimeInput | undefined
  /**
   * The database, in any form that `open()` accepts. The test gets a schema `millrace_test_<n>`
   * there, which no other test uses at the same time. Default: an embedded database.
   */
  database?: Database | undefined
  /**
   * The logger, as for `open()`. By default, only warnings about mistakes in your code
   * are printed, because tests make jobs fail on purpose and `drain()` reports the errors.
   */
  logger?: OpenOptions['logger']
  /** The codes of warnings that are not logged, as for `open()`. Default: none. */
  allow?: OpenOptions['allow']
  /** The value of `run.member`, as in a fleet. Default: none. */
  member?: string | undefined
  /** Called at the start and whenever the clock moves. Set your fake `Date` here. Default: none. */
  onTime?: ((now: Date) => unknown) | undefined
}

/** Options for the `drain` method of a test client. */
export interface DrainOptions {
  /**
   * Also runs the jobs that become due within this time. The clock jumps from each due time to the
   * next, and then to the end. Default: 0, so the clock does not move.
   */
  for?: DurationInput | undefined
  /**
   * The maximum number of runs, and of schedule firings. Beyond it, `drain` throws `DrainError`.
   * Default: 1 000.
   */
  limit?: number | undefined
  /**
   * Whether to respect the limits and holds of queues and groups. With a rate of one job a minute,
   * for example, `drain()` runs one job. Default: `true`.
   */
  limits?: boolean | undefined
  /**
   * The queues that your workers serve, as names or patterns. `drain` throws `DrainError` for a due
   * job in any other queue. Default: all queues, with a warning for a former queue of a kind.
   */
  queues?: readonly string[] | 'all' | undefined
  /**
   * Handlers that replace those of the same kinds, for example to stub the children of a workflow.
   * Default: none.
   */
  stubs?: Handlers<string> | readonly Handlers<string>[] | undefined
  /**
   * The worker middleware, as you would pass it to `mill.worker()`. The middleware of lists and
   * handlers always runs. Default: none.
   */
  middleware?: readonly Middleware[] | undefined
}

/** Options for `leaks` and `assertNoLeaks`. */
export interface LeakOptions {
  /** The types of leak that the test leaves on purpose. Default: none. */
  ignore?: readonly LeakType[] | undefined
}

/**
 * A deep partial of `T`: objects may lack properties at any depth, but arrays keep their length.
 */
export type PartOf<T> = T extends object ? { readonly [Key in keyof T]?: PartOf<T[Key]> } : T

/**
 * The client that `testMill` returns. Its tables start empty, and its clock is frozen until the
 * test advances it.
 */
export interface TestMill extends Mill {
  /** The time of the client's clock. */
  readonly now: Date
  /** The schema of the tables, for your own SQL. */
  readonly schema: string
  /**
   * Advances the clock by a duration or to a time, in one jump. It does not run any jobs.
   *
   * @example
   * ```ts
   * import { testMill } from 'millrace/testing'
   *
   * await using mill = await testMill()
   * await mill.enqueue(welcome, { userId: 'ada' }, { delay: '1h' })
   * mill.advance('1h')
   * await mill.drain(handlers)
   * ```
   */
  advance(by: DurationInput | TimeInput): void
  /**
   * Runs the due jobs that the handlers can run, one at a time, until none is left. Returns the
   * runs in order. If a handler throws, the error is in its report, and the call does not reject.
   *
   * Throws `DrainError` if the work does not end.
   *
   * @example
   * ```ts
   * import { testMill } from 'millrace/testing'
   *
   * await using mill = await testMill()
   * await mill.enqueue(welcome, { userId: 'ada' })
   * const runs = await mill.drain(handlers, { for: '3d' }) // includes retries and schedules
   * ```
   */
  drain(
    handlers: Handlers<string> | readonly Handlers<string>[],
    options?: DrainOptions,
  ): Promise<RunReport[]>
  /** Returns the inputs of the pending jobs of a kind, oldest first. */
  enqueued<K extends JobKind>(kind: K): Promise<StoredInputOf<K>[]>
  /** Returns the undelivered messages of an outbox, oldest first. */
  sent<O extends OutboxDefinition>(outbox: O): Promise<StoredMessageOf<O>[]>
  /** Returns the data of all events of a stream, oldest first. */
  published<S extends StreamDefinition>(stream: S): Promise<DataOf<S>[]>
  /**
   * Asserts that a job of this kind is pending whose input has these properties, and returns the
   * oldest one. Throws `AssertionError` otherwise.
   *
   * @example
   * ```ts
   * import { testMill } from 'millrace/testing'
   *
   * await using mill = await testMill()
   * await signUp(mill, 'ada')
   * await mill.assertEnqueued(welcome, { userId: 'ada' })
   * ```
   */
  assertEnqueued<K extends JobKind>(
    kind: K,
    input?: PartOf<InputOf<K>> | PartOf<StoredInputOf<K>>,
  ): Promise<PendingJob<K>>
  /**
   * Asserts that no job of this kind is pending whose input has these properties. Throws
   * `AssertionError` otherwise.
   */
  assertNotEnqueued<K extends JobKind>(
    kind: K,
    input?: PartOf<InputOf<K>> | PartOf<StoredInputOf<K>>,
  ): Promise<void>
  /**
   * Lists what the test has left behind: unfinished and dead jobs, workers, locks and consumers.
   */
  leaks(options?: LeakOptions): Promise<Leak[]>
  /** Asserts that `leaks()` finds nothing. Throws `AssertionError` otherwise. */
  assertNoLeaks(options?: LeakOptions): Promise<void>
  /** Stops workers and consumers, empties the tables, and sets the clock back to its start. */
  reset(): Promise<void>
}
