import type { Clock } from '../../core/time/clock.ts'
import { wait } from '../../core/async/wait.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { createInboxPosition } from './inbox-position.ts'
import { findLateEvent, sequenceEvents, waitingStreams } from './sequence-statements.ts'

/**
 * Assigns offsets to events. That happens after the commit: each reader first calls
 * `sequence_events`, which moves up to 10 000 events out of the inbox and numbers them. If another
 * session is doing that for the stream, the call returns at once.
 *
 * So offsets have no gaps, and no reader misses an event, in whatever order transactions commit. No
 * publisher and no reader has to wait. See ADR 11.
 */
export interface Sequencers {
  of(stream: string): Sequencer
  /**
   * Assigns offsets in all streams that have events in the inbox, until `isStopped`. For streams
   * that are not read.
   */
  all(isStopped?: () => boolean): Promise<void>
}

export interface Sequencer {
  /**
   * Runs one pass that begins after the call. Calls that arrive during a pass share the next one.
   */
  pass(): Promise<PassResult>
  /**
   * Runs passes until all events that were committed before the call have offsets. If another
   * session is stuck, it gives up after a second.
   */
  catchUp(): Promise<void>
  /**
   * Scans for events that were committed late, before the position where passes begin. The next
   * pass moves them. If such scans take long, it may be deferred, unless `isForced`.
   */
  scanForLate(isForced: boolean): Promise<LateScanResult>
}

export type LateScanResult = 'found' | 'nothing' | 'deferred'

export interface PassResult {
  /** How many events have left the inbox. */
  readonly moved: number
  /** Another session was assigning offsets, so this pass did nothing. */
  readonly isSkipped: boolean
  /** There are more events than one pass moves. */
  readonly isFull: boolean
  /** The largest offset. */
  readonly head: number
}

export interface SequencersOptions {
  readonly clock: Clock
  readonly lane: () => Lane
  /** For scans for late events. They may take long, and must not delay a pass. */
  readonly scanLane: () => Lane
  readonly isAnnounced: boolean
}

// How many events a pass moves at most. Fewer if they are so large that a pass takes longer than
// `SLOW_PASS_MS`, because the stream's other readers wait for it.
const MAX_PASS_SIZE = 10_000
// For the first pass, when the size of the events is not known yet.
const INITIAL_PASS_SIZE = 1_000
const MIN_PASS_SIZE = 100
const SLOW_PASS_MS = 1_000
// The pause between two scans for late events is at least this many times as long as a scan.
const SCAN_PAUSE_FACTOR = 20
const SCAN_SAMPLES = 3
// Normally a pass scans the whole inbox. Then an event that was committed before
// another one was published also gets the smaller offset, however long its transaction was open. If
// dead index entries make a scan longer than this, passes begin later in the inbox.
const SLOW_SCAN_MS = 10
const SKIP_PAUSE_MS = 20
const MAX_ATTEMPTS = 50

export function createSequencers(options: SequencersOptions): Sequencers {
  const byStream = new Map<string, Sequencer>()

  function of(stream: string): Sequencer {
    let found = byStream.get(stream)
    if (found === undefined) byStream.set(stream, (found = createSequencer(stream, options)))
    return found
  }

  return {
    of,
    async all(isStopped = () => false) {
      for (const { stream } of await options.scanLane().run(waitingStreams, {})) {
        if (!isStopped()) await drain(of(stream), isStopped)
      }
    },
  }
}

// If another session is assigning offsets in the stream, this one leaves it to that session.
async function drain(each: Sequencer, isStopped: () => boolean): Promise<void> {
  await each.scanForLate(true)
  let passed = await each.pass()
  while (passed.isFull && !isStopped()) passed = await each.pass()
}

function createSequencer(stream: string, options: SequencersOptions): Sequencer {
  const { clock, lane, scanLane, isAnnounced } = options
  const position = createInboxPosition()
  let current: Promise<PassResult> | undefined
  let next: Promise<PassResult> | undefined
  let passSize = INITIAL_PASS_SIZE
  let scanning: Promise<LateScanResult> | undefined
  let nextScan: Promise<LateScanResult> | undefined
  let isNextForced = false
  let scannedAt = Number.NEGATIVE_INFINITY
  /** How long the server worked for each of the last scans, in milliseconds. */
  let scanDurations: readonly number[] = []

  async function passOnce(): Promise<PassResult> {
    const from = scanDurationMs() > SLOW_SCAN_MS ? position.at : 0
    const params = { stream, mark: from, most: passSize, is_announced: isAnnounced }
    const startedAt = clock.elapsed()
    const [row] = await lane()
      .run(sequenceEvents, params)
      .catch((error: unknown) => {
        shrinkPassSize()
        throw error
      })
    const { moved = 0, skipped: isSkipped = false, head = 0, head_place: headPlace = 0 } = row ?? {}
    const isFull = moved >= params.most
    if (costOf(row, startedAt) > SLOW_PASS_MS) shrinkPassSize()
    else passSize = Math.min(MAX_PASS_SIZE, passSize * 2)
    if (!isSkipped) position.recordPass({ from, headPlace, isFull, now: clock.elapsed() })
    // The pass leaves dead index entries, which make the next scan longer. A scan for late events
    // measures that.
    if (isFull) scanForLate(false).catch(() => undefined)
    return { moved, isSkipped, isFull, head }
  }

  async function scanOnce(): Promise<LateScanResult> {
    const startedAt = clock.elapsed()
    const [row] = await scanLane().run(findLateEvent, { stream, mark: position.at })
    scannedAt = clock.elapsed()
    scanDurations = [costOf(row, startedAt), ...scanDurations].slice(0, SCAN_SAMPLES)
    const place = row?.place ?? null
    if (place === null) return 'nothing'
    position.lower(place)
    return 'found'
  }

  /**
   * How long the server worked. Excludes the wait for a connection. Limited by our own clock, in
   * case the server's clock was changed.
   */
  function costOf(row: { readonly worked: number } | undefined, startedAt: number): number {
    return Math.min(clock.elapsed() - startedAt, row?.worked ?? 0)
  }

  // The shortest of several, because a busy server may delay one of them.
  function scanDurationMs(): number {
    return scanDurations.length < SCAN_SAMPLES ? 0 : Math.min(...scanDurations)
  }

  function startScan(isForced: boolean): Promise<LateScanResult> {
    const isTooSoon = clock.elapsed() - scannedAt < scanDurationMs() * SCAN_PAUSE_FACTOR
    if (isTooSoon && !isForced) return Promise.resolve('deferred')
    scanning = scanOnce().finally(() => {
      scanning = undefined
    })
    return scanning
  }

  async function scanAfter(current: Promise<LateScanResult> | undefined): Promise<LateScanResult> {
    const before = await current?.catch(() => undefined)
    const isForced = isNextForced
    nextScan = undefined
    isNextForced = false
    const now = await startScan(isForced)
    return before === 'found' ? before : now
  }

  function shrinkPassSize(): void {
    passSize = Math.max(MIN_PASS_SIZE, Math.floor(passSize / 4))
  }

  function startPass(): Promise<PassResult> {
    const pass = passOnce().finally(() => {
      if (current === pass) current = undefined
    })
    current = pass
    return pass
  }

  function pass(): Promise<PassResult> {
    if (current === undefined) return startPass()
    next ??= current
      .catch(() => undefined)
      .then(() => {
        next = undefined
        return startPass()
      })
    return next
  }

  function scanForLate(isForced: boolean): Promise<LateScanResult> {
    if (position.at === 0) return Promise.resolve('nothing')
    if (scanning === undefined && nextScan === undefined) return startScan(isForced)
    // Only one scan runs at a time. It may have started before the commit that this caller wants to
    // see, so all who call meanwhile share the next one.
    isNextForced ||= isForced
    nextScan ??= scanAfter(scanning)
    return nextScan
  }

  return {
    pass,
    async catchUp() {
      let head = 0
      for (let tries = 0; tries < MAX_ATTEMPTS; tries += 1) {
        const passed = await pass()
        if (!passed.isSkipped && !passed.isFull) return
        // The other session makes progress, so keep waiting.
        if (passed.isFull || passed.head > head) tries = 0
        head = passed.head
        if (passed.isSkipped) await wait(clock, SKIP_PAUSE_MS)
      }
    },
    scanForLate,
  }
}
