/**
 * Where a scan of a stream's inbox begins.
 *
 * Events that have left the inbox stay in its index as dead entries while any snapshot is open, and
 * a scan has to read them first. If that takes long, the scan begins after the events that already
 * have offsets, from any process. The position is only kept in memory. An event that is committed
 * late may lie before it; a separate scan finds those.
 */
export interface InboxPosition {
  /** Rows up to this value of the column `place` are skipped. */
  readonly at: number
  /**
   * Call it after a pass. It has moved all events after `from`, or, if it was full, those up to
   * `headPlace`.
   */
  recordPass(pass: InboxPass): void
  /** An event before the position has no offset yet. The next scan begins there, once. */
  lower(place: number): void
}

export interface InboxPass {
  readonly from: number
  /** The `place` of the newest event with an offset. */
  readonly headPlace: number
  readonly isFull: boolean
  readonly now: number
}

// Events that are just being committed have a `place` slightly before the newest one. Scans still
// cover them for this long.
const COMMIT_MARGIN_MS = 250

export function createInboxPosition(): InboxPosition {
  let position = 0
  let low: number | null = null
  let candidate: { readonly place: number; readonly since: number } | null = null
  return {
    get at() {
      return low ?? position
    },
    recordPass({ from, headPlace, isFull, now }) {
      if (low !== null && from <= low) low = isFull && headPlace < position ? headPlace : null
      else if (isFull) position = Math.max(position, headPlace)
      const isOldEnough = candidate === null || now - candidate.since >= COMMIT_MARGIN_MS
      if (!isOldEnough) return
      position = Math.max(position, candidate?.place ?? 0)
      candidate = { place: headPlace, since: now }
    },
    lower(place) {
      low = Math.min(low ?? position, place - 1)
    },
  }
}
