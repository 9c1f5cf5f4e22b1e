import { messageOf } from '../core/error-message.ts'
import type { WhenPrepared } from '../core/async/call-order.ts'
import { anySignal, createSharedController } from '../core/async/signals.ts'
import type { EventProducer, StreamDefinition } from '../core/contracts/event-producer.ts'
import type { Documents } from '../core/json-text.ts'
import { pauseBriefly, rejectClosed, throwClosed } from '../core/async/closed.ts'
import { notice } from '../core/contracts/telemetry.ts'
import { isFunction } from '../core/objects.ts'
import { throttleNotices } from '../core/failure-notices.ts'
import { createWarn } from '../core/warn.ts'
import { isOutage } from '../database/connections/with-retries.ts'
import { property } from '../database/drivers/property.ts'
import type { Notifier } from '../database/notifier/notifier.ts'
import { InvalidOptionError } from '../errors.ts'
import { createStreamWakeups } from './consume/stream-wakeups.ts'
import { consumeEvents } from './consume/consume.ts'
import type { Consume } from './consume/batch-call.ts'
import type { ConsumeTransactions } from './consume/consume.ts'
import type { ConsumerReaderParts } from './consume/consumer-reader.ts'
import { consumeSetup, subscribeSetup } from './options.ts'
import type { ConsumeOptions, SubscribeOptions } from './options.ts'
import { createPublisher } from './publish/publish.ts'
import type { PublisherOptions, WithRunner } from './publish/publish.ts'
import { createSequencers } from './publish/sequence.ts'
import { createStreams } from './inspect/streams.ts'
import type { Streams } from './inspect/streams.ts'
import { createSubscription } from './consume/subscribe.ts'
import type { Subscription } from './consume/subscribe.ts'
import { reportOutage } from '../database/connections/outage-log.ts'

/**
 * The streams of one client: append-only lists of events. A publisher writes an event to the inbox
 * (`publish/`). After the commit, the next reader assigns its offset (`publish/sequence.ts`). A
 * consumer reads the events in the order of their offsets, and saves how far it has come
 * (`consume/`).
 *
 * An event reaches a consumer through these statements:
 * 1. `publish_events` writes `event_inbox` in the publisher's transaction, and notifies the consumers.
 * 2. `sequence_events` moves it to `events` with an offset, and notifies the other consumers (ADR 11).
 * 3. `read_events` fetches the events after the consumer's offset.
 * 4. `keep_consumer` saves that offset within 100 ms of an acknowledgement, or `move_consumer` in the batch's
 *    transaction. One process at a time reads for a consumer, and a fencing token guards its writes.
 */
export interface StreamService {
  readonly streams: Streams
  readonly own: EventProducer
  /** `publish` and its variants in the caller's transaction. */
  on(inside: WithRunner, whenPrepared: WhenPrepared): EventProducer
  subscribe(stream: StreamDefinition, options: SubscribeOptions): Subscription<unknown>
  consume(
    stream: StreamDefinition,
    options: ConsumeOptions & { readonly transaction?: unknown },
    fn: unknown,
  ): Promise<void>
  /** Assigns offsets to all events that have none. Needed for streams that are not read. */
  sequenceAll(isStopped?: () => boolean): Promise<void>
  /** Stops all readers. A running batch may finish, or is rolled back and read again later. */
  close(): Promise<void>
}

export interface StreamServiceOptions extends PublisherOptions {
  readonly notifier: () => Notifier
  readonly documents: Documents
  /** Creates a unique name for a reader: `host:pid:random`. */
  readonly newHolder: () => string
  /**
   * Opens the transaction of a batch: on a connection of Millrace, or through the library that the
   * caller passed.
   */
  readonly transactions: {
    of(source: unknown, stream: string): ConsumeTransactions
    close(): Promise<void>
  }
}

export function createStreamService(options: StreamServiceOptions): StreamService {
  const { executor, isAnnounced, newHolder, maxPayload } = options
  const closed = createSharedController()
  const warn = createWarn(executor)
  const open = new Set<{ close(): Promise<void> }>()
  const consuming = new Set<Promise<void>>()
  const streamWakeups = createStreamWakeups(executor.clock, options.notifier)
  const sequencerOptions = {
    clock: executor.clock,
    lane: () => executor.lane('sequence'),
    scanLane: () => executor.lane('maintenance'),
  }
  const sequencing = createSequencers({ ...sequencerOptions, isAnnounced })
  // Maintenance numbers the events of other clients too, whose readers may rely on notifications.
  const maintenance = isAnnounced
    ? sequencing
    : createSequencers({ ...sequencerOptions, isAnnounced: true })
  const publishing = createPublisher({ executor, maxPayload, isAnnounced })
  const shared = { executor, sequencers: sequencing, streamWakeups }
  const readerParts: ConsumerReaderParts = { ...shared, isAnnounced, newHolder, onFailure }
  // By stream and statement, so that failing reads hide neither a failed renewal nor another stream.
  const throttles = new Map<string, typeof notice>()

  function throttleOf(stream: string, error: unknown): typeof notice {
    const key = JSON.stringify([stream, property(error, 'statement')])
    const throttle = throttles.get(key) ?? throttleNotices(executor.clock)
    throttles.set(key, throttle)
    return throttle
  }

  function onFailure(stream: string, error: unknown): void {
    if (!closed.signal.aborted && reportOutage(error)) return
    const facts = { stream, error: messageOf(error) }
    const next = closed.signal.aborted ? 'The client is closed.' : 'Millrace tries again.'
    const message = `events could not be read or saved. ${next}`
    const report = isOutage(error) && !closed.signal.aborted ? throttleOf(stream, error) : notice
    report({ origin: executor.origin, level: 'warn', message, facts })
  }

  async function consume(
    ...[stream, readerOptions, fn]: Parameters<StreamService['consume']>
  ): Promise<void> {
    const setup = consumeSetup(stream, readerOptions)
    if (!isFunction<Consume>(fn))
      throw new InvalidOptionError('fn', fn, 'pass a function of (events, tx).')
    if (closed.signal.aborted) return rejectClosed()
    const { signal } = setup
    if (signal?.aborted === true) await pauseBriefly()
    using combinedSignal = anySignal([signal, closed.signal])
    const transactions = options.transactions.of(readerOptions.transaction, setup.stream.name)
    const { cutOff } = executor.closing
    const work = consumeEvents(
      { ...setup, signal: combinedSignal, cutOff, transactions, warn },
      fn,
      readerParts,
    )
    consuming.add(work)
    await work.finally(() => consuming.delete(work))
  }

  return {
    streams: createStreams({
      ...shared,
      documents: options.documents,
      closed: closed.signal,
      track: publishing.track,
    }),
    own: publishing.own,
    on: publishing.on,
    subscribe(stream, readerOptions) {
      const setup = subscribeSetup(stream, readerOptions)
      if (closed.signal.aborted) throwClosed()
      const subscription = createSubscription(setup, readerParts, () => open.delete(subscription))
      open.add(subscription)
      return subscription
    },
    consume,
    sequenceAll: maintenance.all,
    async close() {
      closed.abort()
      await Promise.all([...open].map((subscription) => subscription.close()))
      await executor.closing.waitFor(Promise.allSettled(consuming))
      await executor.closing.waitFor(publishing.idle())
      await options.transactions.close()
    },
  }
}
