import type { DataOf, Published, StreamDefinition } from '../../core/contracts/event-producer.ts'
import { isId } from '../../core/id.ts'
import type { Documents } from '../../core/json-text.ts'
import { checkKey, checkName } from '../../core/names.ts'
import type { PendingWork } from '../../core/async/pending-work.ts'
import { checkOptions } from '../../core/options.ts'
import { confirmedTime } from '../../core/time/clock-jumps.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import { decisionParams } from '../../journal/decisions.ts'
import type { DecisionOptions } from '../../journal/decisions.ts'
import { deleteConsumer, listConsumers, listStreams } from './admin-statements.ts'
import type { StreamEvent } from '../event.ts'
import { readStream } from './read.ts'
import type { ReadOptions } from './read.ts'
import { createSaveRunner, checkOffset, saveForward } from '../consume/save-offset.ts'
import { sourceOf } from '../stream.ts'
import { trimStream } from './trim.ts'
import type { Trimmed, TrimOptions } from './trim.ts'
import { waitForOffset } from './wait-offset.ts'
import type { WaitOffsetParts } from './wait-offset.ts'

/** A stream, as listed by `mill.streams.list`. */
export interface StreamRecord {
  readonly stream: string
  /** The largest offset. 0 if no event has one yet. */
  readonly head: number
  /** How many events exist, excluding those that were trimmed. */
  readonly events: number
  /** How many published events have no offset yet. Capped at 10 000. */
  readonly waiting: number
}

/** A consumer of a stream, as listed by `mill.streams.consumers`. */
export interface ConsumerRecord {
  /** Its name. */
  readonly as: string
  /** The offset that it has saved. 0 if it has saved none. */
  readonly offset: number
  /** How many events it has not read yet. Of those without an offset, at most 10 000 count. */
  readonly lag: number
  /** The process that is reading, as `host:pid:…`. Null if there is none. */
  readonly holder: string | null
}

/** Reads, lists and trims streams, and manages their consumers. Available as `mill.streams`. */
export interface Streams {
  /**
   * Reads events in offset order, without a consumer.
   *
   * Throws `EventsTrimmedError`, `InvalidEventError`, `InvalidOptionError` or `DatabaseError`.
   *
   * @example
   * ```ts
   * const events = await mill.streams.read(orders, { after: 100, limit: 50 })
   * ```
   */
  read<S extends StreamDefinition>(
    stream: S,
    options?: ReadOptions,
  ): Promise<readonly StreamEvent<DataOf<S>>[]>
  /**
   * Returns the offset of a published event. Waits until its transaction is committed.
   *
   * An event that was rolled back, trimmed, or published in another stream never gets one: pass a
   * `signal` to stop waiting. The call then rejects with the signal's reason.
   *
   * @example
   * ```ts
   * const published = await mill.publish(orders, { orderId, status: 'paid' })
   * const offset = await mill.streams.offset(orders, published)
   * ```
   */
  offset(
    stream: StreamDefinition,
    published: Published | string,
    options?: { signal?: AbortSignal | undefined },
  ): Promise<number>
  /** Lists the consumers of a stream, sorted by name. */
  consumers(stream: StreamDefinition): Promise<readonly ConsumerRecord[]>
  /**
   * Moves a consumer's offset forward. Returns `false` if the saved offset is already at or past
   * `offset`. Throws `InvalidOptionError` for an offset after the last event.
   */
  save(stream: StreamDefinition, as: string, offset: number): Promise<boolean>
  /**
   * Deletes a retired consumer with its offset. Returns false if it does not exist, or if a process is
   * running it. A consumer that starts under this name later is a new one. The audit log keeps the offset.
   */
  removeConsumer(stream: StreamDefinition, as: string, options?: DecisionOptions): Promise<boolean>
  /**
   * Deletes the oldest events of a stream. The others keep their offsets, and the last event is
   * always kept.
   *
   * A consumer that has not read the deleted events gets `EventsTrimmedError`: check `consumers`
   * first. Throws `InvalidOptionError` for an offset after the last event.
   *
   * @example
   * ```ts
   * await mill.streams.trim(orders, { before: '30d' })
   * ```
   */
  trim(stream: StreamDefinition, options: TrimOptions): Promise<Trimmed>
  /** Lists all streams that have events, sorted by name. */
  list(): Promise<readonly StreamRecord[]>
}

export interface StreamsOptions extends WaitOffsetParts {
  readonly documents: Documents
  /** Adds work that a closing client waits for. */
  readonly track: PendingWork['track']
}

export function createStreams(parts: StreamsOptions): Streams {
  const { executor } = parts
  const runner = (): Runner => executor.lane('read')
  // Not retried if the first try may have taken effect: then it would be unknown whether the offset
  // has moved.
  const runSave = createSaveRunner(
    executor,
    ({ retryable, outcomeUnknown }) => retryable && !outcomeUnknown,
  )
  return {
    async read<S extends StreamDefinition>(stream: S, options: ReadOptions = {}) {
      const events = await readStream(stream, checkRead(options), {
        ...parts,
        barrier: parts.executor.barrier,
        runner: runner(),
      })
      return events
    },
    async offset(stream, published, options = {}) {
      const { name } = sourceOf(stream)
      checkOptions('offset()', options, ['signal'])
      const id = typeof published === 'string' ? published : published.id
      if (isId(id)) return waitForOffset({ stream: name, id }, options.signal, parts)
      throw new InvalidOptionError(
        'published',
        published,
        'pass what publish() returned, or its id',
      )
    },
    async consumers(stream) {
      const rows = await runner().run(listConsumers, { stream: sourceOf(stream).name })
      return rows.map(({ consumer: as, saved_offset: offset, lag, holder }) => {
        return { as, offset, lag, holder }
      })
    },
    async save(stream, as, offset) {
      const consumerKey = { stream: sourceOf(stream).name, consumer: checkName('consumer', as) }
      const checked = checkOffset('offset', offset, 0)
      return parts.track(runSave((runner) => saveForward(runner, consumerKey, checked)))
    },
    async removeConsumer(stream, as, options) {
      const consumerKey = { stream: sourceOf(stream).name, consumer: checkName('consumer', as) }
      const params = { ...consumerKey, ...decisionParams('removeConsumer()', options) }
      const rows = await parts.track(executor.lane('maintenance').run(deleteConsumer, params))
      return rows.length > 0
    },
    async trim(stream, options) {
      const { name } = sourceOf(stream)
      const lane = executor.lane('maintenance')
      const now = confirmedTime(executor.clock.now(), executor.aheadMs())
      return trimStream(name, options, { runner: lane, now })
    },
    async list() {
      const rows = await runner().run(listStreams, {})
      return rows.map(({ stream, head, events, waiting }) => ({ stream, head, events, waiting }))
    },
  }
}

const READ_OPTIONS = ['after', 'limit', 'key', 'onTrimmed', 'onInvalid', 'sequence']

function checkRead(options: ReadOptions): ReadOptions {
  checkOptions('read()', options, READ_OPTIONS)
  if (options.key !== undefined) checkKey('event key', options.key)
  return options
}
