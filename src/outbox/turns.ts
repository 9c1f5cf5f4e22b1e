import { createBackgroundLoop } from '../core/async/background-loop.ts'
import { createPhaseShift } from '../core/time/timer-phase.ts'
import type { Clock } from '../core/time/clock.ts'
import type { Lane, Runner } from '../database/connections/executor.ts'
import type { WakeHint } from '../database/notifier/hint.ts'
import type { SelfWake } from '../database/notifier/self-wake.ts'
import { documentOf } from '../jobs/inspect/records.ts'
import { pruneMessages } from './outbox-admin-statements.ts'
import { endedHeads, MAX_KEYS, takeTurns } from './turn-statements.ts'
import type { EndedHeadsRow, TurnRow } from './turn-statements.ts'

/**
 * Gives messages their turn: of each key, one at a time may be delivered. Every worker that
 * delivers an outbox does this, for all outboxes, with the statement `take_turns`.
 *
 * It runs when a notification announces new messages, and when this worker has settled a message.
 * Some events are not announced: a notification gets lost, or a message ends by a cancel, an
 * expiry, a recovery, or in a worker that dies. So while messages are being delivered, each second
 * it also scans for keys whose message has ended.
 */
export interface OutboxTurns {
  run(): Promise<void>
  onHint(hint: WakeHint): void
  /** Called when this worker has settled runs. Keys whose message has ended are free. */
  ended(runs: readonly EndedRun[]): void
  stop(): void
}

export interface EndedRun {
  readonly kind: string
  readonly dedup_key: string | null
  readonly outcome: string
}

export interface TurnsOptions {
  readonly clock: Clock
  readonly lane: Lane
  /** The names of the outboxes that this worker delivers. */
  readonly outboxes: ReadonlySet<string>
  readonly isListening: () => boolean
  /** How often to poll for messages that were not announced, while notifications arrive. */
  readonly pollMs: number
  readonly hintUntil: () => string
  /** Wakes the claim loop. Without notifications it would find due messages only at its next poll. */
  readonly expectDue: SelfWake
  readonly onFailure: (error: unknown) => void
}

interface Key {
  readonly kind: string
  readonly key: string
}

const BUSY_POLL_INTERVAL_MS = 1_000
const CLEANUP_INTERVAL_MS = 60_000
const MIN_RETRY_DELAY_MS = 5
// How many heads are checked each second.
const SCAN_BATCH_SIZE = 5_000

export function createOutboxTurns(options: TurnsOptions): OutboxTurns {
  const { clock, lane, outboxes, hintUntil } = options
  const loop = createBackgroundLoop(clock, runOnce)
  // In a fleet, the deadlines must have the same phase as the loop, or it would wake twice for each.
  const shift = createPhaseShift(clock)
  const freeKeys = new Map<string, Key>()
  const scanEndedHeads = createEndedHeadScan(lane)
  const cleanLine = createLineCleaner(lane)
  let isBusy = false
  let retryDelayMs = MIN_RETRY_DELAY_MS
  let nextScanAt = Number.NEGATIVE_INFINITY
  let nextCleanAt = Number.NEGATIVE_INFINITY

  async function run(): Promise<void> {
    await loop.run()
    // Keys of the messages that were settled last: there may be no other worker that scans for
    // them.
    if (freeKeys.size > 0) await giveTurns().catch(options.onFailure)
  }

  /** Gives turns once. Returns how long to sleep. */
  async function runOnce(): Promise<number> {
    try {
      const scan = clock.elapsed() >= nextScanAt ? await findEndedHeads() : undefined
      const hasBecomeIdle = isBusy && scan?.is_idle === true && freeKeys.size === 0
      if (!hasBecomeIdle) return await giveTurns()
      setBusy(false)
      return pauseUntilNextScan()
    } catch (error) {
      isBusy = true
      options.onFailure(error)
      return BUSY_POLL_INTERVAL_MS
    }
  }

  /**
   * Scans for keys whose head has ended, and once a minute deletes rows of `outbox_line` that are
   * no longer needed.
   */
  async function findEndedHeads(): Promise<EndedHeadsRow | undefined> {
    const scan = await scanEndedHeads()
    markFree(documentOf<readonly Key[]>(scan?.keys ?? '[]'))
    if (clock.elapsed() >= nextCleanAt) {
      await cleanLine()
      nextCleanAt = clock.elapsed() + shift(CLEANUP_INTERVAL_MS)
    }
    nextScanAt = clock.elapsed() + shift(scanInterval())
    return scan
  }

  async function giveTurns(): Promise<number> {
    const keys = [...freeKeys.values()].slice(0, MAX_KEYS)
    unmark(keys)
    const params = { keys: JSON.stringify(keys), most: MAX_KEYS, hint_until: hintUntil() }
    const onDue = options.expectDue()
    const [row] = await lane.run(takeTurns, params).catch((error: unknown) => {
      markFree(keys)
      throw error
    })
    if (row === undefined) return BUSY_POLL_INTERVAL_MS
    setBusy(row.is_busy)
    onDue(row.given)
    if (row.is_more) markFree(keys)
    return row.is_more ? pauseBeforeRepeat(row) : pauseUntilNextScan()
  }

  /**
   * Calls again at once as long as that has an effect. If other sessions have the rows locked, it
   * pauses longer each time, and scans for ended heads again.
   */
  function pauseBeforeRepeat({ given, cleared }: TurnRow): number {
    if (given + cleared > 0) {
      retryDelayMs = MIN_RETRY_DELAY_MS
      return 0
    }
    nextScanAt = clock.elapsed()
    retryDelayMs = Math.min(BUSY_POLL_INTERVAL_MS, retryDelayMs * 2)
    return retryDelayMs
  }

  function pauseUntilNextScan(): number {
    retryDelayMs = MIN_RETRY_DELAY_MS
    return freeKeys.size > 0 ? 0 : Math.max(0, nextScanAt - clock.elapsed())
  }

  function setBusy(now: boolean): void {
    isBusy = now
    nextScanAt = Math.min(nextScanAt, clock.elapsed() + scanInterval())
  }

  function markFree(keys: readonly Key[]): void {
    for (const { kind, key } of keys) freeKeys.set(idOf({ kind, key }), { kind, key })
  }

  function unmark(keys: readonly Key[]): void {
    for (const key of keys) freeKeys.delete(idOf(key))
  }

  /** Without notifications, new messages are found only by polling. */
  function scanInterval(): number {
    return isBusy || !options.isListening() ? BUSY_POLL_INTERVAL_MS : options.pollMs
  }

  return {
    run,
    onHint({ type }) {
      if (type === 'resync') nextScanAt = Number.NEGATIVE_INFINITY
      if (type === 'outbox' || type === 'resync') loop.wake()
    },
    ended(runs) {
      const keys = runs.flatMap(({ kind, dedup_key: key, outcome }) =>
        key !== null && outboxes.has(kind) && FINAL_OUTCOMES.has(outcome) ? [{ kind, key }] : [],
      )
      if (keys.length === 0) return
      markFree(keys)
      loop.wake()
    },
    stop: loop.stop,
  }
}

const FINAL_OUTCOMES: ReadonlySet<string> = new Set(['completed', 'dead', 'cancelled'])

function idOf({ kind, key }: Key): string {
  return `${kind.length} ${kind}${key}`
}

/** Scans all heads, `SCAN_BATCH_SIZE` at a time, then starts again. */
function createEndedHeadScan(lane: Lane): () => Promise<EndedHeadsRow | undefined> {
  let after = { after_kind: '', after_key: '' }
  return async () => {
    const [row] = await lane.run(endedHeads, { ...after, most: SCAN_BATCH_SIZE })
    const isLast = row === undefined || row.looked_at < SCAN_BATCH_SIZE
    after = {
      after_kind: isLast ? '' : (row.last_kind ?? ''),
      after_key: isLast ? '' : (row.last_key ?? ''),
    }
    return row
  }
}

/**
 * Scans the `outbox_line` rows of dead and cancelled messages, and deletes those whose record is
 * gone.
 */
function createLineCleaner(lane: Lane): () => Promise<void> {
  let after = '0'
  return async () => {
    const [row] = await lane.run(pruneMessages, { after, most: SCAN_BATCH_SIZE })
    after = row === undefined || row.looked_at < SCAN_BATCH_SIZE ? '0' : (row.last ?? '0')
  }
}

/** Gives the turn to the next message of these keys, from any client. The scans of the workers find what it leaves. */
export async function freeMessageKeys(
  runner: Runner,
  keys: readonly Key[],
  hintUntil: string,
): Promise<void> {
  await runner.run(takeTurns, { keys: JSON.stringify(keys), most: MAX_KEYS, hint_until: hintUntil })
}
