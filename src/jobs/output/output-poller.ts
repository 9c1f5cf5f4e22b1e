import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import { runDetached } from '../../core/async/run-detached.ts'
import { afterRealTime } from '../../core/time/clock.ts'
import { isOutageOrClientError } from '../../database/connections/with-retries.ts'
import type { WakeHint } from '../../database/notifier/hint.ts'
import { announceWaits } from '../inspect/wait/wait-statements.ts'
import type { EndWatcherOptions } from '../inspect/wait/wait.ts'
import { readOutputs } from './follow-statements.ts'
import type { OutputPage } from './follow-statements.ts'
import { reportOutage } from '../../database/connections/outage-log.ts'

/**
 * Reads for all readers of a client, with one statement at a time. A reader requests a page only when it has consumed
 * the last one, so a slow reader costs one page of memory and delays no other.
 *
 * Its timers use real time, so that readers also work while the testing kit holds the clock still.
 */
export interface OutputPoller {
  subscribe(id: string, hasLog: boolean): Subscription
}

export interface Subscription {
  /** Resolves after the next notification or poll. The page may have nothing new. Undefined: the subscription is closed. */
  read(position: number): Promise<OutputPage | undefined>
  close(): void
}

interface Reader {
  readonly id: string
  readonly hasLog: boolean
  /** There may be something new. */
  isStale: boolean
  /** For how many more ticks it is polled on each. */
  activeTicks: number
  request: PageRequest | undefined
}

interface PageRequest {
  readonly position: number
  readonly resolve: (page: OutputPage | undefined) => void
  readonly reject: (error: unknown) => void
}

// Without notifications, jobs that have emitted recently are polled on every tick.
const TICK_MS = 40
const ACTIVE_TICKS = 50
const TICKS_PER_POLL = 15
// Many workers may notify at different times. This limits the statements that they cause.
const READ_PAUSE_MS = 5
const RETRY_DELAY_MS = 500
const MAX_PAGE_BYTES = 256_000
const MAX_RESPONSE_BYTES = 8_000_000
const READ_FAILED = 'jobs.follow() could not read its jobs. Millrace tries again.'

export function createOutputPoller(options: Omit<EndWatcherOptions, 'clock'>): OutputPoller {
  const readers = new Map<string, Set<Reader>>()
  // Those that are stale and have a request.
  const due = new Set<Reader>()
  const unannounced = new Set<string>()
  let unsubscribe: (() => void) | undefined
  let cancelTick: (() => void) | undefined
  let isReading = false

  function markStale(reader: Reader): void {
    reader.isStale = true
    if (reader.request === undefined) return
    due.add(reader)
    if (isReading) return
    isReading = true
    void runDetached(readWhileDue)
  }

  async function readWhileDue(): Promise<void> {
    // The other readers of this notification or poll go into the same statement.
    await Promise.resolve()
    while (due.size > 0) {
      const batch = [...due]
      due.clear()
      const pauseMs = await read(batch).then(
        () => READ_PAUSE_MS,
        (error: unknown) => onReadError(batch, error),
      )
      if (readers.size > 0)
        await new Promise<void>((resolve) => void afterRealTime(pauseMs, resolve))
    }
    isReading = false
  }

  /** Returns how long to wait before the next read. */
  function onReadError(batch: readonly Reader[], error: unknown): number {
    if (!isOutageOrClientError(error)) {
      for (const reader of batch) takeRequest(reader)?.reject(error)
      return READ_PAUSE_MS
    }
    if (readers.size > 0 && !reportOutage(error))
      options.warn(READ_FAILED, { error: String(error) })
    batch.forEach(markStale)
    return RETRY_DELAY_MS
  }

  async function read(batch: readonly Reader[]): Promise<void> {
    await announce()
    const requests: object[] = []
    const indexes = new Map<string, number>()
    const indexed = batch.flatMap((reader) => {
      const { id, hasLog, request } = reader
      if (request === undefined) return []
      reader.isStale = false
      const key = `${id} ${request.position} ${hasLog}`
      const index = indexes.get(key) ?? requests.length
      indexes.set(key, index)
      requests[index] = { index, id, position: request.position, ...(hasLog && { has_log: true }) }
      return { reader, index }
    })
    if (requests.length === 0) return
    const rows = await options.runner().run(readOutputs, {
      requests: JSON.stringify(requests),
      max_bytes: Math.min(MAX_PAGE_BYTES, Math.ceil(MAX_RESPONSE_BYTES / requests.length)),
    })
    const pages = new Map(rows.map((page) => [page.index, page]))
    for (const { reader, index } of indexed) {
      const page = pages.get(index)
      if (page?.has_more === true) reader.isStale = true
      if (page?.batches !== null) reader.activeTicks = ACTIVE_TICKS
      takeRequest(reader)?.resolve(page)
    }
  }

  /** Asks workers to notify when they settle these jobs, as `jobs.wait` does. */
  async function announce(): Promise<void> {
    if (unannounced.size === 0) return
    const params = { ids: toPlainArrayLiteral([...unannounced]), hint_until: options.hintUntil() }
    unannounced.clear()
    // A standby cannot notify. Polling finds the end too.
    await options
      .runner()
      .run(announceWaits, params)
      .catch(() => undefined)
  }

  function takeRequest(reader: Reader): PageRequest | undefined {
    const { request } = reader
    reader.request = undefined
    due.delete(reader)
    return request
  }

  function onHint(hint: WakeHint): void {
    if (hint.type === 'ended') readers.get(hint.id)?.forEach(markStale)
    if (hint.type === 'output') for (const id of hint.ids) readers.get(id)?.forEach(markStale)
  }

  function scheduleTick(sincePoll: number): void {
    const ticks = options.notifier().isListening ? TICKS_PER_POLL : 1
    cancelTick = afterRealTime(ticks * TICK_MS, () => {
      const isPoll = sincePoll + ticks >= TICKS_PER_POLL
      for (const ofJob of readers.values()) {
        for (const reader of ofJob) {
          if (isPoll || reader.activeTicks > 0) markStale(reader)
          reader.activeTicks -= ticks
        }
      }
      scheduleTick(isPoll ? 0 : sincePoll + ticks)
    })
  }

  function remove(reader: Reader): void {
    const ofJob = readers.get(reader.id)
    if (ofJob?.delete(reader) !== true) return
    takeRequest(reader)?.resolve(undefined)
    if (ofJob.size === 0) readers.delete(reader.id)
    if (readers.size > 0) return
    unsubscribe?.()
    cancelTick?.()
  }

  return {
    subscribe(id, hasLog) {
      if (readers.size === 0) {
        unsubscribe = options.notifier().subscribe(onHint)
        runDetached(scheduleTick, 0)
      }
      const reader: Reader = {
        id,
        hasLog,
        isStale: true,
        activeTicks: ACTIVE_TICKS,
        request: undefined,
      }
      const ofJob = readers.get(id) ?? new Set()
      readers.set(id, ofJob.add(reader))
      if (ofJob.size === 1) unannounced.add(id)
      return {
        async read(position) {
          if (!ofJob.has(reader)) return undefined
          return new Promise((resolve, reject) => {
            reader.request = { position, resolve, reject }
            if (reader.isStale) markStale(reader)
          })
        },
        close: () => remove(reader),
      }
    },
  }
}
