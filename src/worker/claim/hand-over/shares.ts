import type { ClaimedRow } from '../../claimed-row.ts'

/** How long one job may pass its slot to the next, counted from the claim of the first. */
export const MAX_CHAIN_MS = 250

/**
 * The messages whose keys keep a slot although other jobs wait. Without that, the next message would start behind all due
 * jobs. These keys get at most half of the slots, and take turns if more of them are behind.
 */
export interface KeyShares {
  /** Whether the key of this message, which has just completed, may keep its slot. */
  request(row: ClaimedRow, worker: WorkerState): boolean
  has(row: ClaimedRow): boolean
  /** The share of a message, if it has one, passes to its successor. */
  pass(from: ClaimedRow, to: ClaimedRow, now: number): void
  /** To be called for every slot that is freed. */
  release(row: ClaimedRow): void
}

interface WorkerState {
  /** How many slots the kind and queue of the message may use. */
  readonly slots: number
  readonly hasRoom: boolean
  readonly now: number
}

interface Share {
  readonly since: number
  /** Its message went back to the queue. Another worker may claim it, so the share expires. */
  readonly until?: number
}

// The other half of the slots helps no waiting job while long runs have it.
const MAX_BLOCKED_MS = 5_000
const RETURNED_SHARE_MS = 1_000

export function createKeyShares(): KeyShares {
  /** By job id. */
  const shares = new Map<string, Share>()
  let isContested = false
  let wasSlotFreed = false
  let unblockedAt = 0

  function mustYield({ since }: Share, now: number): boolean {
    if (now - Math.max(since, unblockedAt) >= MAX_BLOCKED_MS) return true
    if (!isContested || now - since < MAX_CHAIN_MS) return false
    isContested = false
    return true
  }

  return {
    request(row, { slots, hasRoom, now }) {
      if (hasRoom || wasSlotFreed) unblockedAt = now
      wasSlotFreed = false
      const own = shares.get(row.job_id)
      shares.delete(row.job_id)
      if (own !== undefined && mustYield(own, now)) return false
      for (const [id, { until = now }] of shares) if (until < now) shares.delete(id)
      if (shares.size < Math.floor(slots / 2)) {
        shares.set(row.job_id, { since: own?.since ?? now })
        return true
      }
      // Only a message that has waited for its turn shows that its key is behind.
      isContested ||= shares.size > 0 && row.due_at - row.created_at >= MAX_CHAIN_MS
      return false
    },
    has: (row) => shares.has(row.job_id),
    pass(from, to, now) {
      const share = shares.get(from.job_id)
      if (share === undefined) return
      shares.delete(from.job_id)
      const until = now + RETURNED_SHARE_MS
      shares.set(to.job_id, to.isOutranked === true ? { ...share, until } : share)
    },
    release(row) {
      if (row.isOutranked === true) return
      wasSlotFreed = true
      if (shares.size > 0) shares.delete(row.job_id)
    },
  }
}
