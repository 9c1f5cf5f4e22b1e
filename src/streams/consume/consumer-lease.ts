import { anySignal } from '../../core/async/signals.ts'
import type { Clock } from '../../core/time/clock.ts'
import { runDetached } from '../../core/async/run-detached.ts'
import { createSleeper, wait } from '../../core/async/wait.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { withLockTimeout } from '../../database/connections/lock-timeout.ts'
import { forever, isOutage, withRetries } from '../../database/connections/with-retries.ts'
import { LeaseLostError } from '../../errors.ts'
import type { StreamWakeups } from './stream-wakeups.ts'
import {
  renewConsumer,
  readConsumer,
  insertConsumer,
  releaseConsumer,
  takeConsumer,
} from './consumer-statements.ts'
import type { ConsumerKey, ConsumerRow } from './consumer-statements.ts'

/**
 * A lease on the name of a consumer, so that one process at a time reads with it. Each new lease
 * has a greater token, and every write checks the token. A process that does not get the lease
 * waits: until a notification says that the name is free, or until the lease ends.
 *
 * Acknowledged offsets are saved in the background, only the latest one, within 100 ms. The same
 * statement renews the lease.
 */
export interface ConsumerLease {
  readonly token: number
  /** The offset that was saved before this lease. Null for a new consumer. */
  readonly savedOffset: number | null
  /** Aborts with `LeaseLostError` when another process has taken the name. */
  readonly lost: AbortSignal
  /**
   * Whether the lease has expired by our clock, or is lost. In the first case it may still be ours:
   * see `confirm`.
   */
  readonly isExpired: boolean
  acknowledge(offset: number): void
  /**
   * Renews a lease that has expired, if no other process has taken the name. Rejects with
   * `LeaseLostError`.
   */
  confirm(): Promise<void>
  /** Saves the acknowledged offset now. Rejects with `LeaseLostError`. */
  flush(): Promise<void>
  /** Reads the saved offset from the database. Rejects with `LeaseLostError`. */
  readSavedOffset(): Promise<number>
  /**
   * Saves the last offset and frees the name at once. Never rejects, because the lease expires by
   * itself.
   */
  release(): Promise<void>
}

export interface ConsumerOptions {
  readonly consumerKey: ConsumerKey
  /** A unique and readable name of this reader. */
  readonly holder: string
  readonly leaseMs: number
  readonly clock: Clock
  /**
   * For renewals. No statement on this connection may wait for an application's open transaction,
   * because it renews the leases of all consumers in this client.
   */
  readonly lane: () => Lane
  /** For statements that may have to wait. */
  readonly blockingLane: () => Lane
  readonly streamWakeups: StreamWakeups
  readonly isAnnounced: boolean
  readonly onFailure: (error: unknown) => void
}

const SAVE_DELAY_MS = 100
const MIN_WAIT_MS = 50
const RENEW_RETRY_DELAY_MS = 1_000
// How long to keep trying to release the lease.
const RELEASE_TIMEOUT_MS = 2_000

/** Takes the name as soon as it is free. Null if the signal aborts first. */
export async function takeWhenFree(
  options: ConsumerOptions,
  signal: AbortSignal,
): Promise<ConsumerLease | null> {
  const { consumerKey, holder, leaseMs, clock, lane, onFailure } = options
  using wakeup = options.streamWakeups.subscribe(
    (hint) =>
      hint.type === 'resync' || (hint.type === 'consumer' && hint.stream === consumerKey.stream),
  )
  signal.addEventListener('abort', wakeup.wake)
  try {
    while (!signal.aborted) {
      const { taken, row } = await withRetries(
        { clock, until: forever, isTransient: isOutage, signal, onFailure },
        async () => {
          const [taken] = await lane().run(takeConsumer, {
            ...consumerKey,
            holder,
            lease_ms: leaseMs,
          })
          const [row] = await lane().run(readConsumer, consumerKey)
          if (row === undefined) await createConsumer(options)
          return { taken, row }
        },
      )
      if (row === undefined) continue
      // If the token differs, this process was suspended after the first statement, and another one
      // has taken the name.
      if (taken?.token === row.token) return createLease(options, row, signal)
      await wakeup.sleep(Math.min(untilFree(row, clock.now()), wakeup.pollMs))
    }
    return null
  } finally {
    signal.removeEventListener('abort', wakeup.wake)
  }
}

/**
 * Creates the consumer's row. An open transaction may have saved an offset for the same name; this
 * waits for it, up to a second at a time.
 */
async function createConsumer({ consumerKey, blockingLane }: ConsumerOptions): Promise<void> {
  await withLockTimeout(blockingLane(), (runner) => runner.run(insertConsumer, consumerKey))
}

function untilFree(row: ConsumerRow, now: number): number {
  return Math.max(MIN_WAIT_MS, (row.lease_ends_at ?? now) - now + 1)
}

/** After `signal` has aborted, it waits neither for the database nor for a locked row. */
function createLease(
  options: ConsumerOptions,
  row: ConsumerRow,
  signal: AbortSignal,
): ConsumerLease {
  const { token } = row
  const { consumerKey, leaseMs, clock, lane, isAnnounced, onFailure } = options
  const lost = new AbortController()
  const ended = new AbortController()
  const sleeper = createSleeper(clock)
  let leaseEndsAt = row.lease_ends_at ?? clock.now()
  let acknowledged: number | null = null
  let saved: number | null = null
  let saving: Promise<void> | undefined
  const renewing = runDetached(renewLoop)

  async function renewLoop(): Promise<void> {
    while (!isOver()) {
      // If it is still due, the last renewal has failed or was skipped.
      await sleeper.sleep(
        Math.min(leaseMs / 3, isDue() ? RENEW_RETRY_DELAY_MS : Number.POSITIVE_INFINITY),
      )
      if (isOver() || (acknowledged === saved && !isDue())) continue
      // Waits a little, so that several acknowledged events are saved together.
      if (acknowledged !== saved)
        await wait(clock, Math.min(SAVE_DELAY_MS, leaseMs / 3), ended.signal)
      if (!isOver()) await save().catch(onFailure)
      // If it failed or was skipped, try again soon.
      if (acknowledged !== saved) sleeper.wake()
    }
  }

  function isDue(): boolean {
    return clock.now() >= leaseEndsAt - (leaseMs * 2) / 3
  }

  function isExpired(): boolean {
    return clock.now() >= leaseEndsAt
  }

  function isOver(): boolean {
    return ended.signal.aborted || lost.signal.aborted
  }

  function save(): Promise<void> {
    saving ??= saveOnce().finally(() => {
      saving = undefined
    })
    return saving
  }

  async function saveOnce(): Promise<void> {
    const offset = acknowledged
    const params = { ...consumerKey, token, offset, lease_ms: leaseMs }
    const [row] = await lane().run(renewConsumer, params)
    if (row !== undefined) {
      leaseEndsAt = row.lease_ends_at
      saved = offset
      return
    }
    // The row was locked, or the lease is lost.
    const [now] = await lane().run(readConsumer, consumerKey)
    if (now === undefined || now.token !== token || now.holder === null) lose()
  }

  function lose(): void {
    const text =
      `consumer ${JSON.stringify(consumerKey.consumer)} of stream ${JSON.stringify(consumerKey.stream)} was taken by ` +
      'another process after its lease had ended. That process reads what was not acknowledged. To wait for your turn, subscribe again.'
    lost.abort(new LeaseLostError(consumerKey.consumer, token, { text }))
  }

  async function flush(): Promise<void> {
    lost.signal.throwIfAborted()
    while (acknowledged !== saved && !signal.aborted) {
      // A save that is already running may not have the latest offset.
      await saving?.catch(() => undefined)
      const end = leaseEndsAt
      await withRetries({ clock, until: () => end, isTransient: isOutage, signal, onFailure }, save)
      lost.signal.throwIfAborted()
      if (acknowledged !== saved) await wait(clock, MIN_WAIT_MS)
    }
  }

  async function tryRelease(): Promise<boolean> {
    const last = { ...consumerKey, token, offset: acknowledged, is_announced: isAnnounced }
    const [row] = await lane().run(releaseConsumer, last)
    if (row !== undefined && row.freed > 0) return true
    // The row was locked, or the name is free already, or another process has it.
    const [now] = await lane().run(readConsumer, consumerKey)
    return now?.token !== token || now.holder === null
  }

  return {
    token,
    savedOffset: row.saved_offset,
    lost: lost.signal,
    get isExpired() {
      return lost.signal.aborted || isExpired()
    },
    acknowledge(offset) {
      if (acknowledged !== null && offset <= acknowledged) return
      acknowledged = offset
      sleeper.wake()
    },
    async confirm() {
      for (let pause = MIN_WAIT_MS; isExpired() && !signal.aborted; pause = MIN_WAIT_MS * 4) {
        await withRetries({ clock, until: forever, isTransient: isOutage, signal, onFailure }, save)
        lost.signal.throwIfAborted()
        using stop = anySignal([signal, lost.signal])
        if (isExpired()) await wait(clock, pause, stop)
      }
      lost.signal.throwIfAborted()
    },
    flush,
    async readSavedOffset() {
      const [now] = await withRetries(
        { clock, until: forever, isTransient: isOutage, signal, onFailure },
        () => lane().run(readConsumer, consumerKey),
      )
      if (now?.token !== token) lose()
      lost.signal.throwIfAborted()
      return now?.saved_offset ?? 0
    },
    async release() {
      ended.abort()
      sleeper.wake()
      await renewing
      if (lost.signal.aborted) return
      const end = clock.now() + RELEASE_TIMEOUT_MS
      await withRetries({ clock, until: () => end, isTransient: isOutage }, async () => {
        while (!(await tryRelease()) && clock.now() < end) await wait(clock, MIN_WAIT_MS)
      }).catch(onFailure)
    },
  }
}
