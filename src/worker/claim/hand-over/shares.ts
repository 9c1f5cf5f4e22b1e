import type { ClaimedRow } from '../../claimed-row.ts'

/** How long one job may pass its slot to the next, counted from the claim of the first. */
export const MAX_CHAIN_MS = 250

/**
 * The messages whose keys keep a slot although other jobs wait. Without that, the next message would start behind all due
 * jobs. These keys get at most half of the slots, and take turns if more of them are behind.
 */
export interface KeyShares {
  /** Whether the key of this message may keep its slot. `slots`: how many its kind and queue may use. */
  request(row: ClaimedRow, slots: number, now: number): boolean
  has(row: ClaimedRow): boolean
  /** The share of a message, if it has one, passes to its successor. */
  pass(from: ClaimedRow, to: ClaimedRow): void
  release(row: ClaimedRow): void
}

export function createKeyShares(): KeyShares {
  /** Since when the key of each message has had its share. */
  const holders = new Map<ClaimedRow, number>()
  let isContested = false

  return {
    request(row, slots, now) {
      const since = holders.get(row)
      holders.delete(row)
      if (since !== undefined && isContested && now - since >= MAX_CHAIN_MS) {
        isContested = false
        return false
      }
      if (holders.size < Math.floor(slots / 2)) {
        holders.set(row, since ?? now)
        return true
      }
      // Only a message that has waited for its turn shows that its key is behind.
      isContested ||= holders.size > 0 && row.due_at - row.created_at >= MAX_CHAIN_MS
      return false
    },
    has: (row) => holders.has(row),
    pass(from, to) {
      const since = holders.get(from)
      if (since !== undefined) holders.set(to, since)
      holders.delete(from)
    },
    release: (row) => void holders.delete(row),
  }
}
