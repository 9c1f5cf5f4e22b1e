import type { Listener } from './channels/listener.ts'
import type { ListenOptions } from './channels/channels.ts'
import type { DataOf, StreamDefinition } from './core/contracts/event-producer.ts'
import type { OwnTransaction, Tx } from './database/transaction-types.ts'
import type { Health } from './health/health.ts'
import type { Decisions } from './jobs/inspect/decisions.ts'
import type { Jobs } from './jobs/jobs.ts'
import type { JobKind } from './jobs/define/kind.ts'
import type { Producer } from './jobs/enqueue/producer.ts'
import type { LockVerbs } from './locks/locks.ts'
import type { Outboxes } from './outbox/outboxes.ts'
import type { Queues } from './queues/queues.ts'
import type { ScheduleOptions } from './schedules/options.ts'
import type { ScheduleRecord } from './schedules/record.ts'
import type { Schedules } from './schedules/schedules.ts'
import type { StreamEvent } from './streams/event.ts'
import type { ConsumeOptions, SubscribeOptions } from './streams/options.ts'
import type { Streams } from './streams/inspect/streams.ts'
import type { Subscription } from './streams/consume/subscribe.ts'
import type { ClaimOptions } from './worker/handles/claim-options.ts'
import type { JobHandle } from './worker/handles/handle.ts'
import type { Workers } from './worker/inspect/workers.ts'
import type { WorkerOptions } from './worker/options.ts'
import type { Transaction } from './worker/transaction/run-transaction.ts'
import type { TransactionOf, TransactionSource } from './worker/transaction/transaction-source.ts'
import type { Worker } from './worker/api.ts'

/** A client. Use it to enqueue jobs, to inspect and change them, and to create workers. */
export interface Mill extends Producer, LockVerbs, AsyncDisposable {
  readonly jobs: Jobs
  readonly queues: Queues
  readonly workers: Workers
  readonly decisions: Decisions
  readonly schedules: Schedules
  readonly streams: Streams
  readonly outboxes: Outboxes
  readonly health: Health
  /** The same as `jobs.signal`: outside of a transaction it also takes a filter. */
  readonly signal: Jobs['signal']
  /**
   * Returns the same methods for your own transaction. What they write is committed or rolled back
   * with your data.
   *
   * @example
   * await sql.begin(async (tx) => mill.in(tx).enqueue(welcome, { userId }))
   */
  in(transaction: OwnTransaction): Producer
  in<T>(transaction: T & Tx<T>): Producer
  /**
   * Creates or changes a schedule, which enqueues a job by a cron pattern or at fixed intervals. Any
   * worker of the same schema and prefix fires it, whatever kinds it handles.
   *
   * Call it each time your application starts. The same options change nothing. Changed options
   * apply to later jobs, and a changed timing also resets the next fire time. A paused schedule
   * stays paused.
   *
   * The input and the options of the kind are checked and stored now. Later changes of the kind or
   * its queue apply when you call this again. If the `merge` of the kind is a function, only workers
   * that handle the kind can fire the schedule.
   *
   * Throws `InvalidNameError`, `InvalidOptionError`, `InvalidInputError` or `PayloadTooLargeError`
   * before anything is written.
   *
   * @example
   * await mill.schedule('totals', { cron: '0 6 * * MON-FRI', timezone: 'Europe/Berlin', kind: totals })
   * await mill.schedule('sweep', { every: '10m', kind: sweep, input: { most: 500 }, overlap: 'skip' })
   */
  schedule<K extends JobKind>(name: string, options: ScheduleOptions<K>): Promise<ScheduleRecord>
  /** Creates a worker. It does nothing until you call `start` or `run`. */
  worker(options?: WorkerOptions): Worker
  /**
   * Claims jobs that your own code runs, without a worker. Each handle is one run, and you end it
   * with one of its methods. Renew its lease with `handle.heartbeat`; it is not renewed
   * automatically.
   *
   * Resolves at once, with an empty array if no job is due. Throws `InvalidOptionError`, and
   * `DatabaseError` if the database is not available for 10 seconds.
   *
   * @example
   * for (const job of await mill.claim({ kinds: [charge], limit: 10, lease: '5m' })) {
   *   await job.complete(await chargeCard(job.input))
   * }
   */
  claim<const Kinds extends readonly JobKind[]>(
    options: ClaimOptions<Kinds>,
  ): Promise<readonly JobHandle<Kinds[number]>[]>
  /**
   * Listens on a channel until you close the listener or leave the loop. All listeners of a client
   * share one connection. Messages are not stored, so some may get lost: a `resync` tells you when.
   *
   * Throws `InvalidNameError`, and `InvalidOptionError` if the client was opened with `wake: 'poll'`.
   * The loop throws `DatabaseError` behind a pooler that does not forward notifications.
   *
   * @example
   * for await (const message of mill.listen('prices', { signal })) {
   *   if (message.type === 'resync') await loadAll()
   *   else update(JSON.parse(message.payload))
   * }
   */
  listen(channel: string, options?: ListenOptions): Listener
  /**
   * Reads the events of a stream one by one, as the consumer `as`. When the loop requests the next
   * event, the previous one is acknowledged. `break` or an error does not acknowledge it, so each
   * event is handled at least once.
   *
   * Only one process at a time reads for a consumer. Others wait, and take over when it closes or its
   * lease ends.
   *
   * Throws `InvalidOptionError`, `InvalidNameError` or `ClosedError`. The loop throws
   * `LeaseLostError`, `EventsTrimmedError` or `InvalidEventError`.
   *
   * @example
   * for await (const event of mill.subscribe(orders, { as: 'billing' })) {
   *   await bill(event.data)
   * }
   */
  subscribe<S extends StreamDefinition>(
    stream: S,
    options: SubscribeOptions,
  ): Subscription<DataOf<S>>
  /**
   * Reads events in batches, with exactly-once effects: what `fn` writes on `tx` is committed
   * together with the offset of the consumer. `tx` is a transaction on a connection of Millrace. With
   * `transaction: db`, your own library opens it on the same database.
   *
   * Resolves when the signal aborts or the client closes, after the current batch. A closing client
   * rolls the batch back after 25 seconds.
   *
   * Rejects with the error that `fn` throws, after a rollback, and with the same errors as
   * `subscribe`. If another process takes over during a batch, the batch is rolled back, and this
   * process waits for its turn again.
   *
   * @example
   * await mill.consume(orders, { as: 'totals', signal }, async (events, tx) => {
   *   await tx.query('update totals set orders = orders + $1', [events.length])
   * })
   */
  consume<S extends StreamDefinition, Db extends TransactionSource>(
    stream: S,
    options: ConsumeOptions & { transaction: Db },
    fn: (events: readonly StreamEvent<DataOf<S>>[], tx: TransactionOf<Db>) => Promise<void>,
  ): Promise<void>
  consume<S extends StreamDefinition>(
    stream: S,
    options: ConsumeOptions,
    fn: (events: readonly StreamEvent<DataOf<S>>[], tx: Transaction) => Promise<void>,
  ): Promise<void>
  /**
   * Closes the client. It stops its workers, ends subscriptions, listeners and waits, releases its
   * locks, finishes pending writes, and closes its connections.
   */
  close(): Promise<void>
}
