import { pauseBriefly } from '../../core/async/closed.ts'
import type { ReaderSetup } from '../options.ts'
import { createBatchSize } from './batch-size.ts'
import { readEvent } from '../event.ts'
import type { StreamEvent } from '../event.ts'
import { openConsumerReader, readOrSkip } from './consumer-reader.ts'
import type { ConsumerReader, ConsumerReaderParts } from './consumer-reader.ts'
import type { StoredEvent } from '../inspect/read-statements.ts'
import { isOutage } from '../../database/connections/with-retries.ts'

/**
 * An async iterable over the events of a stream, in offset order. Use it in a `for await` loop.
 *
 * When the loop requests the next event, the previous one is acknowledged. If the loop ends by
 * `break` or an error, the last event is not acknowledged, and is read again next time. Up to two
 * batches of events are prefetched.
 *
 * Reading starts when the loop requests the first event.
 */
export interface Subscription<Data> extends AsyncIterable<StreamEvent<Data>>, AsyncDisposable {
  /**
   * Saves the position and ends the loop. Another process that waits for this consumer's name takes
   * over immediately.
   */
  close(): Promise<void>
}

const MAX_BATCH_SIZE = 1_000

export function createSubscription(
  setup: ReaderSetup,
  parts: ConsumerReaderParts,
  onClosed: () => void,
): Subscription<unknown> {
  return new OpenSubscription(setup, parts, onClosed)
}

type Step = IteratorResult<StreamEvent, undefined>

class OpenSubscription implements Subscription<unknown>, AsyncIterator<StreamEvent, undefined> {
  readonly #setup: ReaderSetup
  readonly #parts: ConsumerReaderParts
  readonly #onClosed: () => void
  readonly #stop = new AbortController()
  readonly #size = createBatchSize(MAX_BATCH_SIZE)
  #opening: Promise<ConsumerReader | null> | undefined
  #buffer: StoredEvent[] = []
  #index = 0
  #filling: Promise<void> | undefined
  /** The offset of the event that the loop is working on. */
  #current: number | undefined
  #lastStep: Promise<unknown> = Promise.resolve()
  #pendingSteps = 0
  #reader: ConsumerReader | undefined
  /** Whether the schema has been synchronous so far. */
  #isSchemaSync = true
  #closing: Promise<void> | undefined
  readonly #removeListener: () => void

  constructor(setup: ReaderSetup, parts: ConsumerReaderParts, onClosed: () => void) {
    this.#setup = setup
    this.#parts = parts
    this.#onClosed = onClosed
    const stop = (): void => this.#stop.abort()
    setup.signal?.addEventListener('abort', stop)
    if (setup.signal?.aborted === true) stop()
    this.#removeListener = () => setup.signal?.removeEventListener('abort', stop)
  }

  /** Always the same iterator, because a subscription has one position. */
  [Symbol.asyncIterator](): AsyncIterator<StreamEvent, undefined> {
    return this
  }

  /** Concurrent calls get one event after another. */
  next(): Promise<Step> {
    const ready = this.#pendingSteps === 0 ? this.#ready() : undefined
    if (ready !== undefined) return Promise.resolve({ done: false, value: ready })
    this.#pendingSteps += 1
    const step = this.#lastStep
      .then(() => this.#step())
      .finally(() => {
        this.#pendingSteps -= 1
      })
    this.#lastStep = step.catch(() => undefined)
    return step
  }

  async return(): Promise<Step> {
    await this.close()
    return DONE
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #step(): Promise<Step> {
    if (this.#stop.signal.aborted) await pauseBriefly()
    if (this.#closing !== undefined) return DONE
    try {
      const event = await this.#advance()
      if (event !== undefined) return { done: false, value: event }
    } catch (error) {
      const isStopped = this.#stop.signal.aborted
      // A `for await` loop does not call `return` when `next` rejects.
      await this.close()
      if (!isStopped || !isOutage(error)) throw error
    }
    await this.close()
    return DONE
  }

  /**
   * The fast path: returns the next event if it was already read and nothing has to be awaited.
   * Promises are a large part of the cost of an event. Returns undefined in all other cases.
   */
  #ready(): StreamEvent | undefined {
    const reader = this.#reader
    const stored = this.#buffer[this.#index]
    if (reader === undefined || stored === undefined || !this.#isSchemaSync) return undefined
    if (this.#stop.signal.aborted || reader.lease.isExpired) return undefined
    const event = tryReadSync(this.#setup.stream, stored)
    if (event === undefined) {
      this.#isSchemaSync = false
      return undefined
    }
    if (this.#current !== undefined) reader.lease.acknowledge(this.#current)
    this.#current = event.offset
    this.#advancePosition(reader)
    return event
  }

  async #advance(): Promise<StreamEvent | undefined> {
    const reader = await (this.#opening ??= openConsumerReader(
      this.#setup,
      this.#parts,
      this.#stop.signal,
    ))
    if (reader === null) return undefined
    this.#reader = reader
    if (this.#current !== undefined) reader.lease.acknowledge(this.#current)
    this.#current = undefined
    for (;;) {
      const stored = await this.#take(reader)
      if (stored === undefined) return undefined
      const event = await readOrSkip(this.#setup, stored)
      if (this.#stop.signal.aborted) return undefined
      if (event !== null) {
        this.#current = event.offset
        return event
      }
      reader.lease.acknowledge(stored.event_offset)
    }
  }

  /** The next stored event. Waits until there is one. */
  async #take(reader: ConsumerReader): Promise<StoredEvent | undefined> {
    while (this.#index === this.#buffer.length) {
      // Kept as a promise, so that `close` can wait for it.
      this.#filling ??= this.#fill(reader)
      await this.#filling
      reader.lease.lost.throwIfAborted()
      if (this.#stop.signal.aborted) return undefined
    }
    // The process may have been suspended, and another one may be reading these events.
    if (reader.lease.isExpired) await reader.lease.confirm()
    const stored = this.#buffer[this.#index]
    this.#advancePosition(reader)
    return stored
  }

  #advancePosition(reader: ConsumerReader): void {
    this.#index += 1
    const left = this.#buffer.length - this.#index
    if (left < this.#size.next) this.#fillAhead(reader)
  }

  #fillAhead(reader: ConsumerReader): void {
    if (this.#filling !== undefined || this.#stop.signal.aborted) return
    const filling = this.#fill(reader)
    // The error is thrown when the promise is awaited.
    filling.catch(() => undefined)
    this.#filling = filling
  }

  async #fill(reader: ConsumerReader): Promise<void> {
    const events = await reader.next(this.#size.next)
    this.#size.read(events)
    this.#buffer = [...this.#buffer.slice(this.#index), ...events]
    this.#index = 0
    this.#filling = undefined
  }

  async #close(): Promise<void> {
    this.#removeListener()
    this.#stop.abort()
    const reader = await this.#opening?.catch(() => null)
    await this.#filling?.catch(() => undefined)
    await reader?.close()
    this.#onClosed()
  }
}

/**
 * Undefined if the schema is asynchronous, or does not accept the event. `readOrSkip` then parses
 * it again.
 */
function tryReadSync(stream: ReaderSetup['stream'], stored: StoredEvent): StreamEvent | undefined {
  try {
    const event = readEvent(stream, stored)
    if (!(event instanceof Promise)) return event
    // Parsed again by `readOrSkip`, which also reports its errors.
    event.catch(() => undefined)
  } catch {
    // As above.
  }
  return undefined
}

const DONE: Step = { done: true, value: undefined }
