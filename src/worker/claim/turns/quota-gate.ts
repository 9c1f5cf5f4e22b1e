import { toArrayLiteral } from '../../../core/array-literal.ts'
import { hasGroup, queueOf, storedText } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { Clock } from '../../../core/time/clock.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import type { Claim } from '../claimer-types.ts'
import type { LimitWaits } from '../limits/limit-waits.ts'
import { costOf } from './group-order.ts'
import type { GroupTurn } from './group-order.ts'
import type { Ledger } from './ledger.ts'
import { quotaUse } from './quota-statements.ts'
import type { QuotaUse } from './quota-statements.ts'

/**
 * An expensive job overdraws the bucket of its queue, which blocks all groups. So it waits if it has the turn only because
 * cheaper groups are full for a moment (ADR 59). The whole queue waits with it, or else groups with more debt or a
 * lower priority would overtake it.
 */
export interface QuotaGate {
  /** Undefined: the claim may be sent. Otherwise it must be planned again when the promise has resolved. */
  defer(turn: GroupTurn): Promise<void> | undefined
  record(turn: GroupTurn, claim: Claim): void
}

interface QuotaGateOptions {
  readonly clock: Pick<Clock, 'elapsed'>
  readonly claimLane: Runner
}

/** Times are by `Clock.elapsed`. */
interface TierState {
  /** The groups that were full and had jobs left. */
  readonly full: Set<StoredQueue>
  /** The cost of each group's last job. */
  readonly costs: Map<StoredQueue, number>
  startedAt: number
  closedUntil: number
  openUntil: number
  /** The last read lets the next claim through. */
  isCleared: boolean
  /** The group that has waited last, and how much of its grace is used. */
  deferred?: StoredQueue
  graceUsedMs: number
}

const MAX_FULL_GROUPS = 100
const MAX_COSTS = 10_000
const MAX_RECHECK_MS = 1_000
// The next three are in units of the time that the rate needs to pay for the expensive job.
const MIN_RECHECK = 0.025
// Run times vary, so the cheap groups may be late by this much in total.
const GRACE = 0.1
// Other workers may keep the slots of the cheap groups, which then never catch up here.
const MAX_WAIT = 8

export function createQuotaGate(
  waits: LimitWaits,
  { clock, claimLane }: QuotaGateOptions,
): QuotaGate {
  const states = new WeakMap<Ledger, TierState>()

  async function read(
    state: TierState,
    { queue, behind, cost }: { queue: string; behind: readonly StoredQueue[]; cost: number },
  ): Promise<void> {
    const names = toArrayLiteral([queue, ...behind].map(storedText))
    const [use] = await claimLane.run(quotaUse, { queue, names, cost })
    const now = clock.elapsed()
    if (use === undefined) {
      state.openUntil = now + MAX_RECHECK_MS
      return
    }
    const blockMs = cost / use.tokens_per_ms
    state.isCleared = use.tokens >= cost || now - state.startedAt >= MAX_WAIT * blockMs
    if (state.isCleared) return
    const open = use.open_group === null ? undefined : behind[use.open_group - 1]
    if (open !== undefined && (waits.freeSlot(open) || !waits.has(open))) return
    const delayMs = open === undefined ? delayOf(use, cost, state) : MIN_RECHECK * blockMs
    state.isCleared = delayMs === 0
    state.closedUntil = now + Math.min(MAX_RECHECK_MS, delayMs)
  }

  return {
    defer({ costLedger: ledger, shares }) {
      const [next] = shares.keys()
      const state = ledger && states.get(ledger)
      if (ledger === undefined || state === undefined || next === undefined) return undefined
      const now = clock.elapsed()
      const cost = state.costs.get(next) ?? 1
      if (state.isCleared || now < state.openUntil) return undefined
      const behind = [...state.full].filter(
        (name) =>
          waits.has(name) &&
          ledger.tagOf(name) < ledger.tagOf(next) &&
          2 * (state.costs.get(name) ?? 1) <= cost,
      )
      if (behind.length === 0) return undefined
      const queue = queueOf(next)
      state.deferred = next
      if (now >= state.closedUntil) return read(state, { queue, behind, cost })
      waits.addUntilFreeSlot(queue, state.closedUntil - now)
      return Promise.resolve()
    },
    record({ costLedger: ledger }, { jobs, reports = [] }) {
      if (ledger === undefined) return
      const state = states.get(ledger) ?? initialState()
      states.set(ledger, state)
      const now = clock.elapsed()
      for (const { queue: name, isFull, waitMs, left } of reports) {
        state.full.delete(name)
        if (hasGroup(name) && isFull && waitMs === 0 && left !== 'none') state.full.add(name)
      }
      for (const job of jobs) {
        if (job.queue === state.deferred) state.graceUsedMs = 0
        state.costs.delete(job.queue)
        state.costs.set(job.queue, costOf(job))
        state.startedAt = now
      }
      state.isCleared = false
      dropOldest(state.full, MAX_FULL_GROUPS)
      dropOldest(state.costs, MAX_COSTS)
    },
  }
}

/** How long the job waits before the next read. 0: it may start. */
function delayOf(use: QuotaUse, cost: number, state: TierState): number {
  if (use.busy_ms === null) return 0
  const blockMs = cost / use.tokens_per_ms
  const stepMs = MIN_RECHECK * blockMs
  // No token is lost while the bucket fills.
  const fillMs = (Math.min(cost, use.bucket_size) - use.tokens) / use.tokens_per_ms
  const delayMs = cost <= use.bucket_size ? fillMs : Math.max(fillMs, use.busy_ms)
  if (delayMs > 0) return Math.max(stepMs, delayMs)
  if (Math.max(-use.busy_ms, state.graceUsedMs) >= GRACE * blockMs) return 0
  state.graceUsedMs += Math.min(MAX_RECHECK_MS, stepMs)
  return stepMs
}

function initialState(): TierState {
  const never = Number.NEGATIVE_INFINITY
  return {
    full: new Set(),
    costs: new Map(),
    startedAt: never,
    closedUntil: never,
    openUntil: never,
    isCleared: false,
    graceUsedMs: 0,
  }
}

function dropOldest(names: Set<StoredQueue> | Map<StoredQueue, number>, max: number): void {
  for (const name of names.keys()) {
    if (names.size <= max) return
    names.delete(name)
  }
}
