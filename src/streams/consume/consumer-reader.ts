import { anySignal } from '../../core/async/signals.ts'
import type { Executor } from '../../database/connections/executor.ts'
import { forever, isOutage, withRetries } from '../../database/connections/with-retries.ts'
import type { ReaderSetup } from '../options.ts'
import type { StreamWakeups } from './stream-wakeups.ts'
import { takeWhenFree } from './consumer-lease.ts'
import type { ConsumerLease } from './consumer-lease.ts'
import { readEvent } from '../event.ts'
import type { StreamEvent } from '../event.ts'
import { createFeed } from './feed.ts'
import type { Feed } from './feed.ts'
import { gapBefore, positionOf } from './position.ts'
import type { StoredEvent } from '../inspect/read-statements.ts'
import type { Sequencers } from '../publish/sequence.ts'
import { EventsTrimmedError, InvalidEventError } from '../stream-errors.ts'

/**
 * Reads a stream for a consumer, for `subscribe` and `consume`. It takes the consumer's name, finds
 * the position where to continue, and reads from there. It notices if events were trimmed before
 * they were read.
 */
export interface ConsumerReader {
  readonly lease: ConsumerLease
  /** The offset after which the next events are read. */
  readonly position: number
  /**
   * The next events, not parsed yet. Waits until there are some. Empty when the signal aborts or
   * the lease is lost.
   */
  next(limit: number): Promise<readonly StoredEvent[]>
  /** Continues after this offset. Events after it are read again. */
  rewind(position: number): void
  close(): Promise<void>
}

/** What all readers of one client share. */
export interface ConsumerReaderParts {
  readonly executor: Executor
  readonly sequencers: Sequencers
  readonly streamWakeups: StreamWakeups
  readonly isAnnounced: boolean
  readonly newHolder: () => string
  /** Called when something has failed in the background. It is tried again. */
  readonly onFailure: (stream: string, error: unknown) => void
}

/** Waits until the consumer's name is free. Returns null if the signal aborts before that. */
export async function openConsumerReader(
  options: ReaderSetup,
  parts: ConsumerReaderParts,
  signal: AbortSignal,
): Promise<ConsumerReader | null> {
  const { executor, sequencers, streamWakeups, isAnnounced } = parts
  const { clock, barrier } = executor
  const stream = options.stream.name
  const sequencer = sequencers.of(stream)
  const onFailure = (error: unknown): void => parts.onFailure(stream, error)
  const consumerKey = { stream, consumer: options.as }
  const consumer = {
    consumerKey,
    holder: parts.newHolder(),
    leaseMs: options.leaseMs,
    clock,
    lane: () => executor.lane('consumers'),
    blockingLane: () => executor.lane('save offset'),
    streamWakeups,
    isAnnounced,
    onFailure,
  }
  const lease = await takeWhenFree(consumer, signal)
  if (lease === null) return null
  const combinedSignal = anySignal([signal, lease.lost])
  const runner = (): ReturnType<Executor['lane']> => executor.lane('read events')
  try {
    const retryOptions = { clock, until: forever, isTransient: isOutage, signal, onFailure }
    const position = await startPosition(lease, () =>
      withRetries(retryOptions, () =>
        positionOf(options.from, { stream, runner: runner(), sequencer }),
      ),
    )
    const feedOptions = {
      ...consumerKey,
      barrier,
      clock,
      runner,
      sequencer,
      streamWakeups,
      onFailure,
    }
    return createReader({
      lease,
      options,
      events: createFeed({ ...feedOptions, signal: combinedSignal }),
      position,
      signal: combinedSignal,
    })
  } catch (error) {
    combinedSignal[Symbol.dispose]()
    await lease.release()
    throw error
  }
}

/**
 * The offset after which to continue. That of a new consumer is saved at once, so that the next
 * process begins there too.
 */
async function startPosition(
  lease: ConsumerLease,
  find: () => Promise<number | null>,
): Promise<number | null> {
  if (lease.savedOffset !== null) return lease.savedOffset
  const position = await find()
  if (position === null) return null
  lease.acknowledge(position)
  await lease.flush()
  return position
}

interface ReaderState {
  readonly lease: ConsumerLease
  readonly options: ReaderSetup
  readonly events: Feed
  readonly position: number | null
  readonly signal: Disposable
}

function createReader({
  lease,
  options,
  events,
  signal,
  position: start,
}: ReaderState): ConsumerReader {
  // A consumer that begins at the first existing event has missed none.
  let isFresh = start === null
  let position = start ?? 0
  return {
    lease,
    get position() {
      return position
    },
    async next(limit) {
      const found = await events.next(position, limit)
      const gap = isFresh ? null : gapBefore(position, found)
      if (gap !== null && options.onTrimmed === 'throw') {
        throw new EventsTrimmedError(options.stream.name, gap.from, gap.to)
      }
      isFresh &&= found.length === 0
      position = found.at(-1)?.event_offset ?? position
      return found
    },
    rewind(to) {
      position = to
    },
    async close() {
      events[Symbol.dispose]()
      signal[Symbol.dispose]()
      await lease.release()
    },
  }
}

/**
 * Parses an event. Returns null if it does not match the schema and `onInvalid` is `'skip'`;
 * otherwise rejects with `InvalidEventError`.
 */
export async function readOrSkip(
  { stream, onInvalid }: Pick<ReaderSetup, 'stream' | 'onInvalid'>,
  stored: StoredEvent,
): Promise<StreamEvent | null> {
  try {
    return await readEvent(stream, stored)
  } catch (error) {
    if (onInvalid === 'skip' && error instanceof InvalidEventError) return null
    throw error
  }
}
