import type { Clock } from '../../core/time/clock.ts'
import { notice } from '../../core/contracts/telemetry.ts'
import type { Origin } from '../../core/contracts/telemetry.ts'
import { wait } from '../../core/async/wait.ts'
import type { Engine, Listening, Query, Row } from '../database.ts'
import { createChannelListeners } from './channel-listeners.ts'
import type { ChannelListener } from './channel-listeners.ts'
import type { Executor } from '../connections/executor.ts'
import { parseHint, type WakeHint } from './hint.ts'
import {
  EMPTY_QUEUE,
  fillingWarning,
  isFilling,
  isFullQueue,
  pingInterval,
  parseNotifyQueue,
  QUEUE_COLUMNS,
} from './notification-queue.ts'
import type { NotifyQueue } from './notification-queue.ts'
import { isRefused } from '../connections/lane-connection.ts'

/**
 * Receives notifications for a client, over one LISTEN connection. They are hints that a job may be
 * due, and may get lost. So every subscriber also polls: seldom while `isListening` is true, often
 * while it is false. A lost connection is not an error here; the notifier reconnects, with
 * exponential backoff, until it is closed.
 *
 * A connection counts as listening when a notification from another connection has arrived. Behind
 * a pooler in transaction mode LISTEN succeeds and nothing ever arrives. From then on the
 * connection is pinged, because a half-open socket does not show that it is dead.
 */
export interface Notifier extends AsyncDisposable {
  /**
   * Calls `handler` for each hint. It gets `resync` when listening begins or ends, the first time
   * too, because notifications may have been missed. The handler must not throw. Returns a function
   * that unsubscribes.
   */
  subscribe(handler: (hint: WakeHint) => void): () => void
  /** Listens on another channel, on the same connection. Returns a function that ends it. */
  listen(channel: string, listener: ChannelListener): () => void
  /** True while notifications arrive, and the server's queue has room for more. */
  readonly isListening: boolean
  /** Why no notifications arrive at present, or undefined. */
  readonly problem: unknown
  /** Ends the connection, the timers and the subscriptions. */
  close(): Promise<void>
}

export interface NotifierOptions {
  readonly origin: Origin
  readonly clock: Clock
  /**
   * A number in [0, 1). It spreads the reconnects of many processes after a restart of the server.
   */
  readonly random: () => number
  /**
   * The client's other connections. They take precedence: the notifier connects after one of them,
   * and closes its own connection if the server has too few. If there is no connection for the test
   * notification, it is sent over theirs.
   */
  readonly executor?: Pick<Executor, 'unprepared' | 'onStarved' | 'makeRoom' | 'budget'> | undefined
}

/** Milliseconds between two pings of a listening connection. */
export const PING_INTERVAL_MS = 30_000
const PING_TIMEOUT_MS = 10_000
const PROBE_TIMEOUT_MS = 5_000
const INITIAL_BACKOFF_MS = 500
const MAX_BACKOFF_MS = 60_000
// Behind a pooler each attempt leaves a LISTEN on a connection that others use next, so attempts
// are rare.
const MAX_NOT_LISTENING_BACKOFF_MS = 600_000

/** Starts listening on `channel`, in the background. */
export function createNotifier(
  engine: Engine,
  channel: string,
  options: NotifierOptions,
): Notifier {
  return new ListeningNotifier(engine, channel, options)
}

class ListeningNotifier implements Notifier {
  readonly #engine: Engine
  readonly #channel: string
  readonly #options: NotifierOptions
  readonly #handlers = new Set<(hint: WakeHint) => void>()
  readonly #channelListeners = createChannelListeners()
  readonly #loop: Promise<void>
  #stage = new AbortController()
  #isClosed = false
  #isListening = false
  #queue = EMPTY_QUEUE
  #isWarned = false
  #hasConnection = false
  #problem: unknown

  constructor(engine: Engine, channel: string, options: NotifierOptions) {
    this.#engine = engine
    this.#channel = channel
    this.#options = options
    options.executor?.onStarved(() => this.#giveUp())
    this.#loop = this.#run()
  }

  subscribe(handler: (hint: WakeHint) => void): () => void {
    // A wrapper, so that a handler that subscribes twice has two subscriptions.
    const subscription = (hint: WakeHint) => handler(hint)
    this.#handlers.add(subscription)
    return () => this.#handlers.delete(subscription)
  }

  listen(channel: string, listener: ChannelListener): () => void {
    return this.#channelListeners.add(channel, listener)
  }

  get isListening(): boolean {
    return this.#isListening && !isFilling(this.#queue)
  }

  get problem(): unknown {
    return this.#problem
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#handlers.clear()
    this.#channelListeners.clear()
    this.#stage.abort()
    await this.#loop
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Closes the connection so that another lane gets one. False: there is none. */
  #giveUp(): boolean {
    if (this.#hasConnection)
      this.#stage.abort(new Error('its connection was closed to make room for others'))
    return this.#hasConnection
  }

  async #run(): Promise<void> {
    const { clock, random } = this.#options
    let failures = 0
    while (!this.#isClosed) {
      this.#stage = new AbortController()
      const wasStable = await this.#listenOnce(this.#stage)
      failures = wasStable ? 1 : failures + 1
      if (this.#isClosed) return
      this.#stage = new AbortController()
      await wait(clock, backoff(failures, this.#maxBackoffMs()) * random(), this.#stage.signal)
    }
  }

  /**
   * Listens until the connection is lost. Returns whether it survived at least one ping; if not,
   * the backoff keeps growing.
   */
  async #listenOnce(stage: AbortController): Promise<boolean> {
    let pings = 0
    try {
      const firstNotification = new AbortController()
      await this.#options.executor?.unprepared.query(SELECT_ONE)
      const listening = await this.#engine.listen(this.#channel, {
        onNotification: (payload) => {
          firstNotification.abort()
          this.#receive(payload)
        },
        onLost: (error) => stage.abort(error),
      })
      this.#hasConnection = true
      try {
        const queue = await this.#testListening(firstNotification.signal, stage.signal)
        this.#begin(listening, stage)
        this.#updateQueue(queue)
        while (await this.#isAlive(listening, stage.signal)) pings += 1
      } finally {
        this.#hasConnection = false
        this.#end()
        await listening.close()
      }
      this.#problem = stage.signal.reason
    } catch (error) {
      this.#problem = error
      if (error instanceof NotListeningError) this.#warn(error.message)
      if (isFullQueue(error)) this.#warn(fillingWarning({ usage: 1 }))
      // Lanes can share a connection, but LISTEN needs its own.
      if (isRefused(error)) this.#options.executor?.makeRoom('listen')
    }
    this.#channelListeners.end(this.#problem)
    return pings > 0
  }

  // Sends a notification over another connection and waits for it. Any other notification proves
  // the same.
  async #testListening(first: AbortSignal, stage: AbortSignal): Promise<NotifyQueue> {
    if (this.#engine.isSingleConnection) return EMPTY_QUEUE
    const [row] = await this.#notify({ ...NOTIFY, values: [this.#channel, 'proof'] })
    await wait(this.#options.clock, PROBE_TIMEOUT_MS, AbortSignal.any([first, stage]))
    if (first.aborted) return parseNotifyQueue(row)
    throw stage.aborted ? stage.reason : new NotListeningError()
  }

  async #notify(query: Query): Promise<readonly Row[]> {
    const { executor } = this.#options
    if (executor !== undefined && executor.budget.max !== null)
      return executor.unprepared.query(query)
    const options = { purpose: 'wake-up proof', timeoutMs: PROBE_TIMEOUT_MS, prepare: false }
    const session = await this.#engine.connect(options).catch((error: unknown) => {
      if (executor === undefined) throw error
    })
    try {
      return (await (session ?? executor?.unprepared)?.query(query)) ?? []
    } finally {
      await session?.close()
    }
  }

  // Once until listening succeeds. Further attempts would only repeat the warning.
  #warn(message: string): void {
    if (this.#isWarned || this.#isClosed) return
    this.#isWarned = true
    notice({ origin: this.#options.origin, level: 'warn', message, facts: {} })
  }

  #maxBackoffMs(): number {
    return this.#problem instanceof NotListeningError
      ? MAX_NOT_LISTENING_BACKOFF_MS
      : MAX_BACKOFF_MS
  }

  #begin(listening: Listening, stage: AbortController): void {
    if (this.#isClosed) return
    this.#isListening = true
    this.#isWarned = false
    this.#problem = undefined
    this.#channelListeners.begin(listening, (error) => stage.abort(error))
    this.#deliver({ type: 'resync' })
  }

  // Subscribers that sleep long because they rely on notifications must poll from now on.
  #end(): void {
    const wasListening = this.#isListening
    this.#isListening = false
    if (wasListening && !this.#isClosed) this.#deliver({ type: 'resync' })
  }

  async #isAlive(listening: Listening, stage: AbortSignal): Promise<boolean> {
    await wait(this.#options.clock, pingInterval(this.#queue, PING_INTERVAL_MS), stage)
    if (stage.aborted) return false
    this.#updateQueue(await listening.ping(PING_TIMEOUT_MS))
    return !stage.aborted
  }

  // Subscribers must poll more often before the server's queue is so full that hints are left out.
  #updateQueue(queue: NotifyQueue): void {
    const wasFilling = isFilling(this.#queue)
    this.#queue = queue
    if (isFilling(queue) === wasFilling || this.#isClosed) return
    if (wasFilling) this.#isWarned = false
    else this.#warn(fillingWarning(queue))
    this.#deliver({ type: 'resync' })
  }

  #receive(payload: string): void {
    const hint = parseHint(payload)
    if (hint !== undefined) this.#deliver(hint)
  }

  #deliver(hint: WakeHint): void {
    for (const handler of this.#handlers) handler(hint)
  }
}

const SELECT_ONE: Query = { name: 'nothing', text: 'select 1 as one', values: [] }

const NOTIFY = {
  name: 'prove_listening',
  text: `select count(pg_notify($1::text, $2::text))::int4 as sent, ${QUEUE_COLUMNS}`,
}

/**
 * LISTEN succeeded and no notification arrived, as behind a pooler in transaction mode. Trying
 * again will hardly help.
 */
export class NotListeningError extends Error {
  constructor() {
    super(NOT_LISTENING)
  }
}

const NOT_LISTENING =
  "LISTEN succeeds here but nothing arrives, as behind a pooler in transaction mode. Jobs are found by polling; for wake-ups connect to the server itself, or set wake: 'poll' to turn them off."

/** In milliseconds, doubled after each failure. The caller applies full jitter. */
function backoff(failures: number, maxMs: number): number {
  return Math.min(maxMs, INITIAL_BACKOFF_MS * 2 ** (failures - 1))
}
