import { anySignal } from '../../core/async/signals.ts'
import { createId } from '../../core/id.ts'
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
import { isConnectionRejected } from '../connections/lane-connection.ts'

/**
 * Receives notifications for a client, over one LISTEN connection. They are hints that a job may be
 * due, and may get lost. So every subscriber also polls: seldom while `isListening` is true, often
 * while it is false. A lost connection is not an error here; the notifier reconnects, with
 * exponential backoff, until it is closed.
 *
 * A connection counts as listening when a notification from another connection has arrived. Behind
 * a pooler in transaction mode LISTEN succeeds and nothing ever arrives. From then on the
 * connection is pinged, because a half-open socket does not show that it is dead.
 *
 * `listenUrl` may lead to another database, whose clients notify on the same channel. So there only
 * a notification on a private channel counts, and each ping repeats that test: after a failover or
 * a switch of the pooler, the old server may still respond.
 *
 * A hint is sent in the commit that it announces, unless `relay.ts` sends it afterwards (ADR 49).
 *
 * With `listenUrl`, a second engine opens the listening connection. It may lead to another database, so the notifier
 * keeps testing it on a private channel.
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
// During a switch of servers, LISTEN and the test notification may reach different ones. So an address that has worked
// gets more attempts before it counts as a pooler, which ends the loops of `mill.listen`.
const MAX_PROBE_RETRIES = 8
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
  /** Only with `listenUrl`. */
  readonly #privateChannel: string | undefined
  /** Aborts when the test notification arrives. */
  #arrival = new AbortController()
  #stage = new AbortController()
  #isClosed = false
  #isListening = false
  #queue = EMPTY_QUEUE
  #isWarned = false
  #hasConnection = false
  #probeRetriesLeft = 0
  #problem: unknown

  constructor(engine: Engine, channel: string, options: NotifierOptions) {
    this.#engine = engine
    this.#channel = channel
    this.#options = options
    this.#privateChannel = engine.listenEngine && `millrace_${createId(options.clock.now())}`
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
      this.#arrival = new AbortController()
      await this.#options.executor?.unprepared.query(SELECT_ONE)
      const listening = await this.#connect(stage)
      this.#hasConnection = true
      try {
        const queue = await this.#testListening(listening, stage.signal)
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
      if (isConnectionRejected(error)) this.#options.executor?.makeRoom('listen')
    }
    this.#channelListeners.end(this.#problem)
    return pings > 0
  }

  async #connect(stage: AbortController): Promise<Listening> {
    const hasListenUrl = this.#privateChannel !== undefined
    try {
      return await this.#engine.listen(this.#channel, {
        onNotification: (payload) => {
          // Even a repeated abort creates an error with a stack trace.
          if (!hasListenUrl && !this.#arrival.signal.aborted) this.#arrival.abort()
          if (!hasListenUrl || this.#isListening) this.#receive(payload)
        },
        onLost: (error) => stage.abort(error),
      })
    } catch (error) {
      // No other statement uses this URL, so nothing else would report it.
      if (hasListenUrl && error instanceof Error)
        this.#warn(`jobs are found by polling until listenUrl works: ${error.message}`)
      throw error
    }
  }

  // Sends a notification over another connection and waits for it.
  async #testListening(listening: Listening, stage: AbortSignal): Promise<NotifyQueue> {
    if (this.#engine.isSingleConnection) return EMPTY_QUEUE
    const channel = this.#privateChannel
    if (channel !== undefined) await listening.add(channel, () => this.#arrival.abort())
    const [row] = await this.#notify({ ...NOTIFY, values: [channel ?? this.#channel, 'proof'] })
    if (await this.#hasArrived(stage)) return parseNotifyQueue(row)
    stage.throwIfAborted()
    if (this.#probeRetriesLeft === 0) throw new NotListeningError(channel !== undefined)
    this.#probeRetriesLeft -= 1
    throw new Error('the test notification did not arrive')
  }

  async #hasArrived(stage: AbortSignal): Promise<boolean> {
    const { signal } = this.#arrival
    using either = anySignal([signal, stage])
    if (!signal.aborted) await wait(this.#options.clock, PROBE_TIMEOUT_MS, either)
    return signal.aborted
  }

  /** Returns whether a notification was sent. A busy pooler is no reason to stop listening. */
  async #repeatTest(): Promise<boolean> {
    const { executor } = this.#options
    if (this.#privateChannel === undefined || executor === undefined) return false
    this.#arrival = new AbortController()
    return executor.unprepared.query({ ...NOTIFY, values: [this.#privateChannel, 'proof'] }).then(
      () => true,
      () => false,
    )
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
    if (this.#privateChannel === undefined) this.#probeRetriesLeft = MAX_PROBE_RETRIES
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
    const isSent = await this.#repeatTest()
    this.#updateQueue(await listening.ping(PING_TIMEOUT_MS))
    if (isSent && !(await this.#hasArrived(stage)) && !stage.aborted)
      throw new Error('notifications no longer arrive through listenUrl')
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
  /** The cause and its fix. */
  readonly advice: string

  constructor(hasListenUrl = false) {
    const advice = hasListenUrl ? WRONG_LISTEN_URL : BEHIND_POOLER
    super(`${advice} Jobs are found by polling.`)
    this.advice = advice
  }
}

const BEHIND_POOLER =
  'LISTEN succeeds here but nothing arrives, as behind a pooler in transaction mode. Connect directly to the server, or pass its URL as listenUrl (--listen-url).'

const WRONG_LISTEN_URL =
  'notifications do not arrive through listenUrl: it names another database, or a pooler in transaction mode. Set it to a direct URL of the same database.'

/** In milliseconds, doubled after each failure. The caller applies full jitter. */
function backoff(failures: number, maxMs: number): number {
  return Math.min(maxMs, INITIAL_BACKOFF_MS * 2 ** (failures - 1))
}
