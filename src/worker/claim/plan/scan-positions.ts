import { instantText } from '../../../core/time/instant-text.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { storedText } from '../../../core/stored-queue.ts'

/** A position in the index that claims read, which is ordered by due time and id. */
export interface ScanPosition {
  /** Milliseconds since the Unix epoch; -Infinity at the start. */
  readonly due: number
  readonly id: string
}

/**
 * Where the next scan for due jobs starts. Claimed jobs leave dead entries at the front of the
 * index, and PostgreSQL cannot remove them while any transaction is open that began earlier. So
 * each scan starts where the last one ended, not at the dead entries.
 *
 * A job that is committed late may lie before that position. The notification of its enqueue moves
 * the position back. If the notification is lost, a scan from the beginning finds the job; the
 * worker runs one from time to time.
 */
export interface ScanPositions {
  of(probe: Probe): ScanPosition
  /**
   * A scan starts. Positions that are lowered until it returns stay low, because it may not have seen those
   * jobs.
   */
  beginScan(): void
  /**
   * A probe has returned: `last` is the last job it took; `exhausted` means that it left no job that was
   * due at `now`.
   */
  scanned(
    probe: Probe,
    found: { last: ScanPosition | undefined; exhausted: boolean; now: number },
  ): void
  /** There may be new jobs from this position on. */
  lower(probe: Probe, to: ScanPosition): void
  /** The queue has a job that is due then. Its priority and kind are not known. */
  markQueueDue(queue: StoredQueue, due: number): void
  /** The next scans start from the beginning. */
  forget(): void
  /** Whether any scan would start past the beginning. */
  readonly areSet: boolean
}

export interface Probe {
  readonly queue: StoredQueue
  /** The priority. */
  readonly level: number
  /** The index of its `KindSet`. */
  readonly kindSet: number
}

const START: ScanPosition = { due: Number.NEGATIVE_INFINITY, id: '' }

// After an exhausted probe the next scan could start at the current time. It starts a little
// earlier, so that it also finds jobs that were being committed meanwhile, without a notification.
const COMMIT_MARGIN_MS = 250

// An application may use an unbounded number of queues. When there are too many, the next scans
// start from the beginning again.
const MAX_QUEUES = 20_000
// A worker may go without a scan for hours. A floor that is dropped is like a lost notification.
const MAX_FLOORS = 50_000

export function createScanPositions(): ScanPositions {
  const byQueue = new Map<StoredQueue, Map<number, ScanPosition>>()
  /** The positions lowered since the last scan began, by queue or by probe. */
  const floors = new Map<StoredQueue, ScanPosition>()

  function of(probe: Probe): ScanPosition {
    return byQueue.get(probe.queue)?.get(keyInQueue(probe)) ?? START
  }

  function set(probe: Probe, position: ScanPosition): void {
    let probes = byQueue.get(probe.queue)
    if (probes === undefined) {
      if (byQueue.size >= MAX_QUEUES) byQueue.clear()
      byQueue.set(probe.queue, (probes = new Map()))
    }
    probes.set(keyInQueue(probe), position)
  }

  function addFloor(key: StoredQueue, to: ScanPosition): void {
    if (floors.size >= MAX_FLOORS) floors.clear()
    floors.set(key, earlier(to, floors.get(key) ?? to))
  }

  function downToFloors(probe: Probe, position: ScanPosition): ScanPosition {
    const ofQueue = floors.get(probe.queue) ?? position
    return earlier(position, earlier(ofQueue, floors.get(probeKey(probe)) ?? position))
  }

  return {
    of,
    beginScan: () => floors.clear(),
    scanned(probe, { last, exhausted, now }) {
      let position = of(probe)
      if (last !== undefined) position = later(position, last)
      if (exhausted) position = later(position, { due: now - COMMIT_MARGIN_MS, id: '' })
      set(probe, floors.size === 0 ? position : downToFloors(probe, position))
    },
    lower(probe, to) {
      addFloor(probeKey(probe), to)
      if (isBefore(to, of(probe))) set(probe, to)
    },
    markQueueDue(queue, due) {
      const to = { due, id: '' }
      addFloor(queue, to)
      for (const [key, position] of byQueue.get(queue) ?? []) {
        if (isBefore(to, position)) byQueue.get(queue)?.set(key, to)
      }
    },
    forget() {
      byQueue.clear()
    },
    get areSet() {
      return byQueue.size > 0
    },
  }
}

/**
 * The due time of a position as a statement takes it, rounded down to the millisecond. Database
 * timestamps have fractions, and if a position was rounded up, scans would never find the job that
 * it was lowered to.
 */
export function positionText(due: number): string {
  if (due === Number.NEGATIVE_INFINITY) return '-infinity'
  if (due !== latest.due) latest = { due, text: instantText(Math.floor(due)) }
  return latest.text
}

// Most probes of a claim have the same position.
let latest = { due: Number.NaN, text: '' }

/** A priority is one digit. */
export function keyInQueue(probe: Probe): number {
  return probe.kindSet * 10 + probe.level
}

/** No name of a queue contains U+0000, so this is never the key of a queue. */
export function probeKey(probe: Probe): string {
  return `${storedText(probe.queue)}\0${keyInQueue(probe)}`
}

function isBefore(a: ScanPosition, b: ScanPosition): boolean {
  return a.due < b.due || (a.due === b.due && a.id < b.id)
}

function later(a: ScanPosition, b: ScanPosition): ScanPosition {
  return isBefore(a, b) ? b : a
}

function earlier(a: ScanPosition, b: ScanPosition): ScanPosition {
  return isBefore(a, b) ? a : b
}
