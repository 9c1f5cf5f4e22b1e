import type { Clock } from '../core/time/clock.ts'
import { createSleeper, wait } from '../core/async/wait.ts'
import { createPhaseShift } from '../core/time/timer-phase.ts'
import type { Runner } from '../database/connections/executor.ts'
import { withRetries } from '../database/connections/with-retries.ts'
import type { Notifier } from '../database/notifier/notifier.ts'
import { decodeDefaults } from '../jobs/define/queue-defaults.ts'
import type { KnownDefaults } from '../jobs/define/queue-defaults.ts'
import type { Settings } from '../jobs/define/stamped-options.ts'
import { turnsFrom } from '../jobs/define/turns.ts'
import type { Turns } from '../jobs/define/turns.ts'
import { readQueues } from './statements.ts'
import type { QueueRow } from './statements.ts'
import { queueOf, storedText } from '../core/stored-queue.ts'
import type { StoredQueue } from '../core/stored-queue.ts'

/**
 * The pauses and defaults of queues, as this client knows them. Its producers and workers share one
 * copy.
 *
 * With a worker in the client the copy is kept up to date: by a notification with each change, and by
 * reading it again, every minute with a listening connection and every second without one. A client
 * that only enqueues gets no notifications, so its copy may be up to five seconds old. When it is
 * older than half of that, the next job starts a new read without waiting for it. A job waits only if
 * the copy is older than five seconds.
 */
export interface QueueSettings extends KnownDefaults {
  /** A group is paused if it or its queue is. */
  isPaused(queue: StoredQueue): boolean
  /** The queues that have limits or a hold, each with a value that differs after every change. A new map after a change. */
  readonly limited: ReadonlyMap<string, string>
  /** Those of them that have `limits.turns`. A new map after a change. */
  readonly turns: ReadonlyMap<string, Turns>
  meteringOf(queue: string): QueueRow['metering']
  groupLimitsOf(queue: string): QueueRow['group_limits']
  /**
   * Resolves when the settings were read once. Workers claim nothing before, and it rejects if they
   * cannot be read. If the known settings may be out of date, it waits for the new ones, but at most
   * a second.
   */
  ready(runner: Runner): Promise<void>
  /**
   * Returns a promise if the settings are older than `maxAgeMs` and the caller must wait
   * for new ones. Default 5 000, as for new jobs. By default it retries for as long as an enqueue would.
   */
  fresh(maxAgeMs?: number, retryMs?: number): Promise<void> | undefined
  /** Like `fresh`, but any read runs in the background. False: the settings are too old for a new job. */
  revalidate(): boolean
  /** Whether the settings were current at this time or later, by `Clock.elapsed`. */
  isReadSince(time: number): boolean
  /**
   * Reads the settings that the caller has just changed. It waits for no other read: that of a worker
   * may be queued behind a claim that waits for a lock.
   */
  readChange(runner: Runner): Promise<void>
  /** Takes the settings from the caller's statement. No poll is needed until that time, by `Clock.elapsed`. */
  readWith(fetch: () => Promise<readonly QueueRow[]>, validUntil: number): Promise<void>
  /** Keeps the settings up to date until the returned function is called. */
  watch(watcher: Watcher): () => Promise<void>
}

export interface Watcher {
  /** The connection to read on. */
  readonly runner: Runner
  readonly notifier: Pick<Notifier, 'subscribe' | 'isListening'>
  readonly onChange: () => void
  readonly onFailure: (error: unknown) => void
}

export interface QueueSettingsOptions {
  readonly clock: Clock
  /** The connection for producers: the one that enqueues. */
  readonly enqueueLane: () => Runner
  /**
   * The database is embedded, so no other process can change the settings. Then no job has to wait
   * for a second read.
   */
  readonly isAlone: boolean
}

const NEVER = Number.NEGATIVE_INFINITY
export const MAX_AGE_MS = 5_000
const LISTENING_POLL_INTERVAL_MS = 60_000
const POLL_INTERVAL_MS = 1_000
const WAIT_TIMEOUT_MS = 1_000

export function createQueueSettings(options: QueueSettingsOptions): QueueSettings {
  const { clock, isAlone } = options
  const watchers = new Set<Watcher>()
  let paused: ReadonlySet<StoredQueue> = new Set()
  let limited: ReadonlyMap<string, string> = new Map()
  let turns: QueueSettings['turns'] = new Map()
  let defaults: ReadonlyMap<string, Settings> = new Map()
  let byQueue: ReadonlyMap<StoredQueue, QueueRow> = new Map()
  let lastJson: string | undefined
  let readAt = NEVER
  let reading: Promise<void> | undefined
  let nextReading: Promise<void> | undefined
  let waitedFor: Promise<void> | undefined
  let reads = 0
  let lastRead = 0
  let noPollUntil = NEVER

  function read(runner: Runner): Promise<void> {
    return readWith(() => runner.run(readQueues, {}), NEVER)
  }

  async function readWith(
    fetch: () => Promise<readonly QueueRow[]>,
    validUntil: number,
  ): Promise<void> {
    reads += 1
    const number = reads
    const startedAt = clock.elapsed()
    const rows = await fetch()
    // A read that started later has its response already, so this one may be older.
    if (number < lastRead) return
    lastRead = number
    readAt = startedAt
    noPollUntil = validUntil
    const text = JSON.stringify(rows)
    if (text === lastJson) return
    lastJson = text
    paused = new Set(rows.filter((row) => row.paused_at !== null).map(({ queue }) => queue))
    defaults = new Map(rows.flatMap(defaultsIn))
    turns = new Map(rows.flatMap(turnsIn))
    byQueue = new Map(rows.map((row) => [row.queue, row]))
    limited = new Map(
      rows.flatMap(({ queue, limits_version: version }) =>
        version === null ? [] : [[queueOf(queue), version]],
      ),
    )
    for (const watcher of watchers) watcher.onChange()
  }

  // One read at a time, however many calls there are. A call during a read waits for the next one,
  // because the current one may have started before the change.
  function reload(runner: Runner): Promise<void> {
    if (reading === undefined) {
      reading = read(runner).finally(() => {
        reading = undefined
      })
      return reading
    }
    nextReading ??= reading
      .catch(() => undefined)
      .then(() => {
        nextReading = undefined
        return reload(runner)
      })
    return nextReading
  }

  function fresh(maxAgeMs: number = MAX_AGE_MS, retryMs?: number): Promise<void> | undefined {
    const state = freshness(maxAgeMs)
    if (state === 'expired')
      return withRetries({ clock, timeoutMs: retryMs }, () => reload(options.enqueueLane()))
    if (state === 'stale') prefetch()
    return undefined
  }

  /** Stale settings are still used, while new ones are read. */
  function freshness(maxAgeMs: number): 'fresh' | 'stale' | 'expired' {
    const age = clock.elapsed() - readAt
    const isKnown = lastJson !== undefined
    if (age < maxAgeMs / 2 || (isKnown && watchers.size > 0)) return 'fresh'
    return age < maxAgeMs || (isKnown && isAlone) ? 'stale' : 'expired'
  }

  function prefetch(): void {
    if (reading === undefined) reload(options.enqueueLane()).catch(() => undefined)
  }

  function watch(watcher: Watcher): () => Promise<void> {
    const { runner, notifier, onFailure } = watcher
    const sleeper = createSleeper(clock)
    const unsubscribe = notifier.subscribe(({ type }) => {
      if (type !== 'queues' && type !== 'resync') return
      readAt = NEVER
      reload(runner).catch((error: unknown) => {
        // Read again in a second, and not only after the usual interval.
        readAt = NEVER
        sleeper.wake()
        onFailure(error)
      })
      sleeper.wake()
    })
    // The settings may have changed before this client subscribed.
    readAt = NEVER
    watchers.add(watcher)
    const watching = keepFresh(watcher, sleeper.sleep)
    return () => {
      unsubscribe()
      watchers.delete(watcher)
      sleeper.wake()
      return watching
    }
  }

  // The loss of the listening connection ends the pause, with a `resync` hint.
  async function keepFresh(
    watcher: Watcher,
    pause: (ms: number) => Promise<boolean>,
  ): Promise<void> {
    const { runner, notifier, onFailure } = watcher
    const shift = createPhaseShift(clock)
    let isWoken = false
    let dueAt = Number.POSITIVE_INFINITY
    while (watchers.has(watcher)) {
      const intervalMs = notifier.isListening ? LISTENING_POLL_INTERVAL_MS : POLL_INTERVAL_MS
      const validFor = readAt === NEVER ? 0 : noPollUntil - clock.elapsed()
      const isDue = clock.elapsed() >= Math.min(dueAt, readAt + intervalMs)
      // A hint starts its own read.
      if (!isWoken && validFor <= 0 && isDue) await reload(runner).catch(onFailure)
      const untilStale = shift(readAt + intervalMs - clock.elapsed())
      dueAt =
        notifier.isListening && untilStale > 0
          ? clock.elapsed() + untilStale
          : Number.POSITIVE_INFINITY
      isWoken = await pause(validFor > 0 ? validFor : Math.max(POLL_INTERVAL_MS, untilStale))
    }
  }

  /** The settings may be out of date. Waits for the read that is in flight, but not for long. */
  async function waitForReading(): Promise<void> {
    const current = reading
    const finished = new AbortController()
    await Promise.race([
      current?.catch(() => undefined),
      wait(clock, WAIT_TIMEOUT_MS, finished.signal),
    ])
    finished.abort()
    // Waits once for each read, so that a read that hangs delays only one claim.
    waitedFor = current
  }

  return {
    isPaused: (queue) => paused.size > 0 && (paused.has(queue) || paused.has(queueOf(queue))),
    get limited() {
      return limited
    },
    get turns() {
      return turns
    },
    async ready(runner) {
      if (lastJson === undefined) await (reading ?? reload(runner))
      else if (readAt === NEVER && reading !== waitedFor) await waitForReading()
    },
    meteringOf: (queue) => byQueue.get(queue)?.metering ?? null,
    groupLimitsOf: (queue) => byQueue.get(queue)?.group_limits ?? null,
    defaultsOf: (queue) => defaults.get(queue),
    fresh,
    revalidate() {
      const state = freshness(MAX_AGE_MS)
      if (state !== 'fresh') prefetch()
      return state !== 'expired'
    },
    isReadSince: (time) => readAt >= time || watchers.size > 0,
    readChange: read,
    readWith,
    watch,
  }
}

function turnsIn(row: QueueRow): readonly (readonly [string, Turns])[] {
  const { turns } = turnsFrom(JSON.parse(row.turns ?? '{}'))
  return turns === undefined ? [] : [[queueOf(row.queue), turns]]
}

export function defaultsIn({
  queue,
  defaults,
}: Pick<QueueRow, 'queue' | 'defaults'>): readonly (readonly [string, Settings])[] {
  return defaults === null ? [] : [[storedText(queue), decodeDefaults(defaults)]]
}
