import { createBackgroundLoop } from '../core/async/background-loop.ts'
import type { Clock } from '../core/time/clock.ts'
import type { Lane } from '../database/connections/executor.ts'
import type { WakeHint } from '../database/notifier/hint.ts'
import { decodeJson } from '../core/json.ts'
import { forgetMessages } from './outbox-admin-statements.ts'
import { endedHeads, takeTurns } from './turn-statements.ts'
import type { EndedHeadsRow, TurnRow } from './turn-statements.ts'

/**
 * Gives messages their turn: of each key, one at a time may be delivered. Every worker that
 * delivers an outbox does this, for all outboxes, with the statement `take_turns`.
 *
 * It runs when a notification announces new messages, and when this worker has settled a message.
 * Some events are not announced: a notification gets lost, or a message ends by a cancel, an
 * expiry, a recovery, or in a worker that dies. So while messages are being delivered, each second
 * it also looks for keys whose message has ended.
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
  /** How often to look for messages that were not announced, while notifications arrive. */
  readonly pollMs: number
  readonly hintUntil: () => string
  /**
   * Called when messages have become due. Without notifications the worker would find them only at
   * its next poll.
   */
  readonly onGiven: () => void
  readonly onFailure: (error: unknown) => void
}

interface Key {
  readonly kind: string
  readonly key: string
}

const WHILE_BUSY = 1_000
const CLEAN_EVERY = 60_000
const FIRST_RETRY = 5
const MOST_KEYS = 200
// How many heads are checked each second.
const SLICE = 5_000

export function createOutboxTurns(options: TurnsOptions): OutboxTurns {
  const { clock, lane, outboxes, hintUntil } = options
  const loop = createBackgroundLoop(clock, runOnce)
  const freeKeys = new Map<string, Key>()
  const endedHeadScan = createEndedHeadScan(lane)
  const placeCleaner = createPlaceCleaner(lane)
  let isBusy = false
  let retry = FIRST_RETRY
  let nextLookAt = Number.NEGATIVE_INFINITY
  let nextCleanAt = Number.NEGATIVE_INFINITY

  async function run(): Promise<void> {
    await loop.run()
    // Keys of the messages that were settled last: there may be no other worker that looks for
    // them.
    if (freeKeys.size > 0) await giveTurns().catch(options.onFailure)
  }

  /** Gives turns once. Returns how long to sleep. */
  async function runOnce(): Promise<number> {
    try {
      if (clock.elapsed() >= nextLookAt) await findEndedHeads()
      return await giveTurns()
    } catch (error) {
      isBusy = true
      options.onFailure(error)
      return WHILE_BUSY
    }
  }

  /**
   * Looks for keys whose head has ended, and once a minute deletes places that are no longer
   * needed.
   */
  async function findEndedHeads(): Promise<void> {
    markFree(await endedHeadScan.next())
    if (clock.elapsed() >= nextCleanAt) {
      await placeCleaner.next()
      nextCleanAt = clock.elapsed() + CLEAN_EVERY
    }
    nextLookAt = clock.elapsed() + lookInterval()
  }

  async function giveTurns(): Promise<number> {
    const keys = [...freeKeys.values()].slice(0, MOST_KEYS)
    unmark(keys)
    const params = { keys: JSON.stringify(keys), most: MOST_KEYS, hint_until: hintUntil() }
    const [row] = await lane.run(takeTurns, params).catch((error: unknown) => {
      markFree(keys)
      throw error
    })
    if (row === undefined) return WHILE_BUSY
    setBusy(row.is_busy)
    if (row.given > 0) options.onGiven()
    if (row.is_more) markFree(keys)
    return row.is_more ? pauseBeforeRepeat(row) : pauseUntilNextLook()
  }

  /**
   * Calls again at once as long as that has an effect. If other sessions have the rows locked, it
   * pauses longer each time, and looks for ended heads again.
   */
  function pauseBeforeRepeat({ given, cleared }: TurnRow): number {
    if (given + cleared > 0) {
      retry = FIRST_RETRY
      return 0
    }
    nextLookAt = clock.elapsed()
    retry = Math.min(WHILE_BUSY, retry * 2)
    return retry
  }

  function pauseUntilNextLook(): number {
    retry = FIRST_RETRY
    return freeKeys.size > 0 ? 0 : Math.max(0, nextLookAt - clock.elapsed())
  }

  function setBusy(now: boolean): void {
    isBusy = now
    nextLookAt = Math.min(nextLookAt, clock.elapsed() + lookInterval())
  }

  function markFree(keys: readonly Key[]): void {
    for (const { kind, key } of keys) freeKeys.set(idOf({ kind, key }), { kind, key })
  }

  function unmark(keys: readonly Key[]): void {
    for (const key of keys) freeKeys.delete(idOf(key))
  }

  /** Without notifications, new messages are found only by looking. */
  function lookInterval(): number {
    return isBusy || !options.isListening() ? WHILE_BUSY : options.pollMs
  }

  return {
    run,
    onHint({ type }) {
      if (type === 'resync') nextLookAt = Number.NEGATIVE_INFINITY
      if (type === 'outbox' || type === 'resync') loop.wake()
    },
    ended(runs) {
      if (outboxes.size === 0) return
      const keys = runs.flatMap(({ kind, dedup_key: key, outcome }) =>
        key !== null && outboxes.has(kind) && ENDINGS.has(outcome) ? [{ kind, key }] : [],
      )
      if (keys.length === 0) return
      markFree(keys)
      loop.wake()
    },
    stop: loop.stop,
  }
}

const ENDINGS: ReadonlySet<string> = new Set(['completed', 'dead', 'cancelled'])

function idOf({ kind, key }: Key): string {
  return `${kind.length} ${kind}${key}`
}

/** Scans all heads, `SLICE` at a time, then starts again. Returns the keys whose head has ended. */
function createEndedHeadScan(lane: Lane): { next(): Promise<readonly Key[]> } {
  let after = { after_kind: '', after_key: '' }
  return {
    async next() {
      const [row] = await lane.run(endedHeads, { ...after, most: SLICE })
      const isLast = row === undefined || row.looked_at < SLICE
      after = {
        after_kind: isLast ? '' : (row.last_kind ?? ''),
        after_key: isLast ? '' : (row.last_key ?? ''),
      }
      return keysOf(row)
    },
  }
}

/** The only cast: the statement makes this JSON. */
function keysOf(row: EndedHeadsRow | undefined): readonly Key[] {
  if (row === undefined || row.keys === null) return []
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the only cast
  return decodeJson(row.keys) as readonly Key[]
}

/** Scans the places of dead and cancelled messages, and deletes those whose record is gone. */
function createPlaceCleaner(lane: Lane): { next(): Promise<void> } {
  let after = '0'
  return {
    async next() {
      const [row] = await lane.run(forgetMessages, { after, most: SLICE })
      after = row === undefined || row.looked_at < SLICE ? '0' : (row.last ?? '0')
    },
  }
}
