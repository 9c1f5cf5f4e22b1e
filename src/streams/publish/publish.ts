import type { WhenPrepared } from '../../core/async/call-order.ts'
import { buffered, collect, iterateUntilAborted, isIterable } from '../../core/async/iterable.ts'
import type {
  EventProducer,
  Published,
  PublishOptions,
  StreamDefinition,
} from '../../core/contracts/event-producer.ts'
import { prepareAtIndex } from '../../core/input-index.ts'
import { checkName } from '../../core/names.ts'
import { createPendingWork } from '../../core/async/pending-work.ts'
import type { PendingWork } from '../../core/async/pending-work.ts'
import { checkOptions } from '../../core/options.ts'
import { listOf, takeItems } from '../../core/snapshot.ts'
import { createWarn } from '../../core/warn.ts'
import {
  createBatcher,
  MAX_BATCH_BYTES,
  MAX_BATCH_ROWS,
} from '../../database/connections/batcher.ts'
import type { Executor, Lane, Runner } from '../../database/connections/executor.ts'
import { createDedicatedLanes } from '../../database/connections/least-busy-lane.ts'
import { allowIdling } from '../../database/connections/lock-timeout.ts'
import { isLockTimeout, withRetries } from '../../database/connections/with-retries.ts'
import { createBulkSource, writeInSavepoint } from '../../database/connections/bulk-source.ts'
import type { BulkSource } from '../../database/connections/bulk-source.ts'
import { InvalidOptionError } from '../../errors.ts'
import { eventOf, prepareEvent } from '../event.ts'
import { publishEvents } from './publish-statements.ts'
import type { EventRow } from './publish-statements.ts'
import { createSaveRunner, checkOffset, saveForward } from '../consume/save-offset.ts'
import { sourceOf } from '../stream.ts'

/**
 * Publishes events. That is only an insert into the inbox: the event has no offset yet, and no row
 * of the stream is locked. So a transaction that stays open delays only its own events.
 *
 * Outside of a transaction, calls that arrive while an insert is running are batched into the next
 * one. After a lost response the same statement is sent again; an event that is in the inbox twice
 * gets one offset.
 */
export interface Publisher {
  readonly own: EventProducer
  /**
   * The same methods in the caller's transaction. `withRunner` runs the calls one after another on
   * its connection.
   */
  on(withRunner: WithRunner, whenPrepared: WhenPrepared): EventProducer
  /** Adds work that `idle` waits for. */
  readonly track: PendingWork['track']
  /** Resolves when all events published so far are written or have failed. */
  idle(): Promise<void>
}

export type WithRunner = <R>(
  work: (runner: Runner) => Promise<R>,
  source?: BulkSource,
) => Promise<R>

export interface PublisherOptions {
  readonly executor: Executor
  readonly maxPayload: number
  /** Whether to send notifications. */
  readonly isAnnounced: boolean
}

/** Writes checked events: in a transaction of ours, or of the caller. */
interface Destination {
  readonly one: (row: EventRow) => Promise<unknown>
  readonly many: (chunks: Chunks, source: BulkSource) => Promise<readonly Published[]>
  readonly withRunner: WithRunner
  readonly whenPrepared: WhenPrepared
}

type Chunks = AsyncGenerator<readonly EventRow[], void>

const EVENT_OPTIONS = ['data', 'key', 'id']

export function createPublisher({
  executor,
  maxPayload,
  isAnnounced,
}: PublisherOptions): Publisher {
  const { clock } = executor
  const warn = createWarn(executor)
  const preparing = createPendingWork()
  const writing = createPendingWork()
  const openLane = createDedicatedLanes(executor, 'publish many')
  const runSave = createSaveRunner(executor)
  const lane = (): Runner & { ready(): Promise<void> } => executor.lane('publish')
  const batches = createBatcher<EventRow, true>({
    flush: (rows) =>
      withRetries({ clock }, async () => {
        await lane().ready()
        await write(lane(), rows)
        return rows.map(() => true)
      }),
    bytes: bytesOf,
  })

  async function write(runner: Runner, rows: readonly EventRow[]): Promise<readonly Published[]> {
    const events = JSON.stringify(rows)
    await runner.run(publishEvents, { events, is_announced: isAnnounced })
    return rows.map(({ id }) => ({ id }))
  }

  async function writeAll(runner: Runner, chunks: Chunks): Promise<readonly Published[]> {
    const published: Published[] = []
    for await (const rows of chunks) published.push(...(await write(runner, rows)))
    return published
  }

  /**
   * `publishMany` outside of a transaction. Events that fit one statement can be sent again after a
   * failure. A longer call cannot, because its events were read already.
   */
  async function publishManyOwn(source: Chunks): Promise<readonly Published[]> {
    const read = iterateUntilAborted(source, executor.closing.cutOff)
    // On a single connection, an open transaction would block the source of the events, if that
    // reads from the same database.
    const chunks = executor.engine.isSingleConnection ? readAhead(read) : read
    try {
      return await publishChunks(chunks)
    } finally {
      await chunks.return()
    }
  }

  async function publishChunks(chunks: Chunks): Promise<readonly Published[]> {
    const first = await chunks.next()
    if (first.done === true) return []
    const second = await chunks.next()
    if (second.done === true) {
      return withRetries({ clock }, () => write(executor.lane('publish many'), first.value))
    }
    const all = chain([first.value, second.value], chunks)
    return openLane.run(async (lane, isShared) => {
      if (!isShared) return writeOnOwnConnection(lane, all)
      // A shared connection hardly waits for locks.
      const read = await collect(all)
      return withRetries({ clock, isTransient: isLockTimeout }, () =>
        writeOnOwnConnection(lane, chain(read, [])),
      )
    })
  }

  /**
   * Uses a connection of its own, because the caller's iterable is read while the transaction is
   * open, and may wait for another call of this client.
   */
  async function writeOnOwnConnection(lane: Lane, chunks: Chunks): Promise<readonly Published[]> {
    await withRetries({ clock }, () => lane.ready())
    return lane.transaction(async (runner) => {
      await runner.run(allowIdling, {})
      return writeAll(runner, chunks)
    })
  }

  function prepare(
    stream: StreamDefinition,
    event: { readonly data: unknown } & PublishOptions,
  ): EventRow | Promise<EventRow> {
    return prepareEvent(stream, event, { now: clock.now(), maxPayload, warn })
  }

  function createMethods({ one, many, withRunner, whenPrepared }: Destination): EventProducer {
    async function publishRow(row: EventRow): Promise<Published> {
      await one(row)
      return { id: row.id }
    }
    return {
      async publish(stream, data, options = {}) {
        const prepared = prepare(stream, eventOf(data, options))
        // Awaited only if it is a promise, so that calls of the same tick stay in order and are
        // batched together.
        return prepared instanceof Promise
          ? whenPrepared(prepared, publishRow)
          : publishRow(prepared)
      },
      async publishMany(stream, events) {
        const source = createBulkSource(events)
        let index = -1
        function prepareNext(event: { readonly data: unknown }): EventRow | Promise<EventRow> {
          index += 1
          const checked = checkOptions('publishMany()', event, EVENT_OPTIONS)
          return prepareAtIndex(index, () => prepare(stream, { ...checked, data: event.data }))
        }
        const list = listOf(events)
        const [items, prepareItem] =
          list === undefined ? [events, prepareNext] : takeItems(list, prepareNext)
        return many(chunksOf(items, source, prepareItem), source)
      },
      async saveOffset(stream, as, offset) {
        const consumerKey = { stream: sourceOf(stream).name, consumer: checkName('consumer', as) }
        const checked = checkOffset('offset', offset, 0)
        await withRunner((runner) => saveForward(runner, consumerKey, checked))
      },
    }
  }

  return {
    own: createMethods({
      one: (row) => batches.add(row),
      many: (chunks) => writing.track(publishManyOwn(chunks)),
      withRunner: (work) => writing.track(runSave(work)),
      whenPrepared: (prepared, publish) => preparing.track(prepared).then(publish),
    }),
    on: (withRunner, whenPrepared) =>
      createMethods({
        withRunner,
        whenPrepared,
        one: (row) => withRunner((runner) => write(runner, [row])),
        many: (chunks, source) =>
          withRunner(async (runner) => {
            const all = source.isSmall ? await buffered(chunks) : chunks
            return writeInSavepoint(runner, { batches: all, source }, (read) =>
              writeAll(runner, read),
            )
          }, source),
      }),
    track: writing.track,
    async idle() {
      await preparing.idle()
      await Promise.allSettled([batches.idle(), writing.idle()])
    },
  }
}

/** The approximate size of an event in a statement. */
function bytesOf({ stream, data }: EventRow): number {
  return data.length + stream.length + 100
}

/** Reads the events as they are needed, in chunks that fit one statement. */
async function* chunksOf<T>(
  events: Iterable<T> | AsyncIterable<T>,
  source: BulkSource,
  prepare: (event: T) => EventRow | Promise<EventRow>,
): Chunks {
  const chunks = createChunkBuilder()
  if (!isIterable(events)) throw new InvalidOptionError('events', events, ITERABLE_RULE)
  if (Symbol.asyncIterator in events) {
    for await (const event of events) yield* chunks.add(await prepare(event))
    source.isOpen = false
  } else {
    // Awaits only promises: an `await` costs as much as the rest of the row.
    for (const event of events) {
      const row = prepare(event)
      const full = chunks.add(row instanceof Promise ? await row : row)
      if (full.length > 0) yield* full
    }
  }
  if (chunks.rest.length > 0) yield chunks.rest
}

const ITERABLE_RULE = 'pass an array of { data, key, id }, or another iterable of them.'

interface ChunkBuilder {
  /** Adds a row. Returns the chunk that is full without it, if there is one. */
  add(row: EventRow): readonly (readonly EventRow[])[]
  readonly rest: readonly EventRow[]
}

function createChunkBuilder(): ChunkBuilder {
  let chunk: EventRow[] = []
  let bytes = 0
  return {
    add(row) {
      const size = bytesOf(row)
      const isFull = chunk.length === MAX_BATCH_ROWS || bytes + size > MAX_BATCH_BYTES
      const full = isFull && chunk.length > 0 ? [chunk] : NONE
      if (full !== NONE) {
        chunk = []
        bytes = 0
      }
      chunk.push(row)
      bytes += size
      return full
    },
    get rest() {
      return chunk
    },
  }
}

const NONE: readonly (readonly EventRow[])[] = []

async function* readAhead(chunks: Chunks): Chunks {
  yield* await collect(chunks)
}

async function* chain(ahead: readonly (readonly EventRow[])[], rest: Chunks | readonly []): Chunks {
  yield* ahead
  yield* rest
}
