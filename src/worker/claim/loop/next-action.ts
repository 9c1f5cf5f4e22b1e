import type { StoredQueue } from '../../../core/stored-queue.ts'

/** Where the claim loop is in a cycle. A cycle begins as `full` or `awake`, and has at most one claim. */
export type Phase =
  /** No slot is free, or too many outcomes wait to be written. */
  | { readonly name: 'full' }
  | { readonly name: 'awake'; readonly announced: ReadonlySet<StoredQueue> | 'all' }
  /** It has read the next due time to find out whether a claim is needed. */
  | { readonly name: 'checked'; readonly untilDue: number; readonly isByCheck: boolean }
  | { readonly name: 'claimed'; readonly hasMore: boolean }
  /** It has claimed all that it can, and read the next due time. */
  | { readonly name: 'drained'; readonly untilDue: number }

export interface LoopState {
  phase: Phase
  /** What ended the last sleep: `timer` a short one, `poll` a long one. Without a sleep it is `event`. */
  wokenBy: 'event' | 'timer' | 'poll'
  /** When the next job is due in any queue, as last read. Null: one may be due now. */
  next: { readonly dueAt: number; readonly readAt: number; readonly isCapped: boolean } | null
  claimedAllAt: number
  /** A rescan started after the last claim. Only a claim moves the scan positions past a job. */
  isRescanned: boolean
}

/** What the decision needs of the clock and the claimer. Due times compare with `now`, all others with `elapsed`. */
export interface Facts {
  readonly now: number
  readonly elapsed: number
  readonly pollMs: number
  readonly isSearching: boolean
  /** Infinite while a rescan runs, or waits for its connection. */
  readonly untilRescan: number
}

export type Action =
  | { readonly type: 'catch-up' | 'read-next-due' }
  /** `isByCheck`: the loop expected no due job. If there is one, a replica may have missed it. */
  | { readonly type: 'check' | 'claim-all'; readonly isByCheck: boolean }
  | { readonly type: 'claim-some'; readonly queues: ReadonlySet<StoredQueue> }
  /** `back-off`: a job is due that the claim did not get, as when another session has locked it. */
  | { readonly type: 'repeat' | 'back-off'; readonly rescan: boolean }
  | { readonly type: 'sleep'; readonly rescan: boolean; readonly ms: number }

// The loop sleeps longer than this only if a rescan started after the last claim, or one is still running.
export const MAX_SLEEP_WITHOUT_RESCAN_MS = 1_000
// How long the next due time stays cached, if claims take the announced jobs meanwhile.
const NEXT_DUE_TTL_MS = 1_000
// Only a claim moves the scan positions of a queue past the jobs that other workers have taken.
const CLAIM_ALL_INTERVAL_MS = 10_000

export function nextAction(state: Readonly<LoopState>, facts: Facts): Action {
  const { phase, wokenBy } = state
  switch (phase.name) {
    case 'full':
      return { type: 'catch-up' }
    case 'awake': {
      const { announced } = phase
      const expectsNone = expectsNoDueJob(state, facts)
      if (announced !== 'all' && announced.size > 0 && expectsNone)
        return { type: 'claim-some', queues: announced }
      if (announced === 'all' || announced.size > 0 || (!expectsNone && wokenBy !== 'poll'))
        return { type: 'claim-all', isByCheck: false }
      // A sleep that ended early, to start a rescan, is no reason to read the next due time again.
      const cached = wokenBy === 'timer' ? waitFromCache(state, facts) : null
      return cached ?? { type: 'check', isByCheck: expectsNone }
    }
    case 'checked':
      if (phase.untilDue > 0) return waitFor(phase.untilDue, state, facts)
      return { type: 'claim-all', isByCheck: phase.isByCheck }
    case 'claimed':
      if (phase.hasMore) return { type: 'repeat', rescan: facts.untilRescan === 0 }
      return waitFromCache(state, facts) ?? { type: 'read-next-due' }
    case 'drained':
      return waitFor(phase.untilDue, state, facts)
  }
}

/** Whether the end of an uninterrupted sleep counts as a poll. */
export function isPoll(sleptMs: number, state: Readonly<LoopState>, facts: Facts): boolean {
  if (sleptMs > MAX_SLEEP_WITHOUT_RESCAN_MS) return true
  return sleptMs >= facts.pollMs && expectsNoDueJob(state, facts)
}

/** A worker that searches for its queues knows too little for this. */
function expectsNoDueJob({ next, claimedAllAt }: Readonly<LoopState>, facts: Facts): boolean {
  const isRecent = facts.elapsed - claimedAllAt < CLAIM_ALL_INTERVAL_MS
  return isRecent && !facts.isSearching && next !== null && facts.now < next.dueAt
}

/** Null: the next due time has to be read again. */
function waitFromCache(state: Readonly<LoopState>, facts: Facts): Action | null {
  const { next } = state
  if (next === null || next.isCapped) return null
  const ttl = next.readAt + Math.min(NEXT_DUE_TTL_MS, facts.pollMs) - facts.elapsed
  return ttl > 0 ? waitFor(Math.min(ttl, next.dueAt - facts.now), state, facts) : null
}

function waitFor(untilDue: number, state: Readonly<LoopState>, facts: Facts): Action {
  const needsRescan = !state.isRescanned || state.wokenBy === 'poll'
  const rescan = needsRescan && facts.untilRescan === 0
  if (untilDue <= 0) return { type: 'back-off', rescan }
  // The end of a running rescan shortens the sleep, if another one has to follow.
  if (rescan || !needsRescan || !Number.isFinite(facts.untilRescan))
    return { type: 'sleep', rescan, ms: untilDue }
  const ms = Math.min(untilDue, facts.untilRescan, MAX_SLEEP_WITHOUT_RESCAN_MS)
  return { type: 'sleep', rescan, ms }
}
