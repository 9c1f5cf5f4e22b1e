import type { Clock } from '../../../core/time/clock.ts'
import { roomOf } from './caps.ts'
import { MAX_TURNS } from './quota.ts'
import type { Quota, Share, ShareOwner } from './quota.ts'
import type { SlotPool } from './slot-pool.ts'

/**
 * What one member of a fleet may claim. Between claims it polls as if it had all slots to itself,
 * so an idle member waits for nothing. A claim sees only what is reserved for it.
 */
export interface Reservation {
  /** Begins a claim. False: there is no slot for it, and the loop is woken when there is one. */
  begin(): boolean
  /** Returns what the claim did not fill. `jobs` is undefined if it failed. */
  end(jobs?: number, hasMore?: boolean): void
  /** A job is still due. So the member waits for the slots and caps that its last claim lacked. */
  onDue(): void
  /** Returns what was reserved for a claim that will not begin. */
  cancel(): void
  /** Lets others use what is reserved. */
  expire(): void
  /** Ends all waits. */
  close(): void
  shareOf(quota: Quota): Share
  /** How many of `units` the member may claim under a cap. A claim reserves them. */
  roomIn(cap: Share | undefined, units: number): number
  /** The claim in flight. `ahead`: how many jobs it may take beyond its slots. */
  readonly claim: { readonly ahead: number; readonly isExpired: boolean } | undefined
  readonly isWaiting: boolean
}

export interface ReservationOptions {
  readonly pool: SlotPool
  readonly clock: Clock
  /** The same object for members that share connections. */
  readonly database: object
  readonly wake: () => void
  readonly startWaiting: () => void
  /** Whether a batch has its slot and waits for more jobs. */
  readonly isForming: () => boolean
}

const RESERVATION_TTL_MS = 1_000
// Larger turns save little more, and the other members wait longer for theirs.
const MAX_TURN_AHEAD = 16

export function createReservation(
  options: ReservationOptions,
  isSlow: ShareOwner['isSlow'],
): Reservation {
  const { pool, clock, database } = options
  const wanted = new Set<Share>()
  const granted = new Set<Share>()
  const owner: ShareOwner = {
    wanted,
    granted,
    hasJobs: false,
    hasMore: false,
    isSlow,
    onChanged: pool.onChanged,
    onServed,
  }
  const slots = pool.slots.shareOf(owner)
  slots.turns = pool.turns.get(database) ?? new Set()
  pool.turns.set(database, slots.turns)
  let claim: { ahead: number; isExpired: boolean; readonly shares: Set<Share> } | undefined
  let exhausted: Share[] = []
  let isBeginning = false
  let endedAt = 0
  let cancelTimer: (() => void) | undefined

  function onServed(): void {
    options.startWaiting()
    if (isBeginning) return
    if (granted.size > 0) startTimer()
    if (granted.size > 0 || (wanted.has(slots) && roomAhead() > 0)) options.wake()
  }

  function startTimer(): void {
    // Otherwise each member of a silent database would keep slots from the others for a second.
    if (pool.silent.has(database)) return expire()
    // In two halves, so that a blocked event loop does not count as silence.
    cancelTimer ??= clock.after(RESERVATION_TTL_MS / 2, () => {
      cancelTimer = clock.after(RESERVATION_TTL_MS / 2, () => {
        pool.silent.add(database)
        expire()
      })
    })
  }

  function stopTimer(): void {
    cancelTimer?.()
    cancelTimer = undefined
  }

  function expect(hasMore: boolean): void {
    owner.hasMore = hasMore
    pool.onChanged(slots)
  }

  function expire(): void {
    stopTimer()
    expect(false)
    for (const share of granted) share.expire()
    expireClaim()
  }

  function expireClaim(): void {
    if (claim === undefined || claim.isExpired) return
    for (const share of claim.shares) share.expire()
    pool.claims.count -= 1
    pool.claims.ahead -= claim.ahead
    claim.isExpired = true
  }

  /** The members that have jobs divide what the worker may prefetch. If they are many, only those with a turn do. */
  function roomAhead(): number {
    const { waiters, taken, held } = pool.slots
    const total = pool.prefetch.maxWaiting(slots.room === 0)
    const members = waiters.size + pool.claims.count + (waiters.has(slots) ? 0 : 1)
    if (members > MAX_TURNS && !granted.has(slots)) return 0
    const turn = owner.hasJobs ? Math.min(total / MAX_TURNS, MAX_TURN_AHEAD) : 0
    const part = Math.floor(Math.max(turn, total / members))
    const own = roomOf(0, Math.max(0, slots.taken - slots.held), part)
    return Math.max(0, Math.min(own, total - (taken - held) - pool.claims.ahead))
  }

  function want(share: Share): void {
    if (granted.has(share)) return
    wanted.add(share)
    pool.onChanged(share)
  }

  function onDue(): void {
    for (const share of exhausted.splice(0)) want(share)
  }

  function cancel(): void {
    stopTimer()
    // A member whose outcomes cannot be written must not keep slots idle.
    if (clock.elapsed() - endedAt >= RESERVATION_TTL_MS) expect(false)
    for (const share of granted) share.cancelReservation()
    granted.clear()
  }

  return {
    begin() {
      stopTimer()
      want(slots)
      isBeginning = true
      pool.distribute()
      isBeginning = false
      const ahead = roomAhead()
      const needsNoSlot = slots.taken > 0 && (ahead > 0 || options.isForming())
      if (!granted.has(slots) && !needsNoSlot) return false
      if (wanted.delete(slots)) pool.onChanged(slots)
      claim = { ahead, isExpired: false, shares: new Set([slots, ...granted]) }
      granted.clear()
      pool.claims.count += 1
      pool.claims.ahead += ahead
      startTimer()
      return true
    },
    end(jobs, hasMore = false) {
      if (claim === undefined) return
      stopTimer()
      expireClaim()
      exhausted = [...claim.shares].filter(({ room }) => room === 0)
      for (const share of claim.shares) share.cancelReservation()
      claim = undefined
      if (jobs !== undefined) pool.silent.delete(database)
      if (granted.size > 0) startTimer()
      owner.hasJobs = jobs !== undefined && jobs > 0 && exhausted.length > 0
      endedAt = clock.elapsed()
      expect(hasMore)
      if (owner.hasJobs) onDue()
    },
    onDue,
    cancel,
    expire,
    close() {
      for (const share of wanted) pool.onChanged(share)
      wanted.clear()
      expect(false)
      cancel()
    },
    shareOf: (quota) => quota.shareOf(owner),
    roomIn(cap, units) {
      if (cap === undefined || units <= 0) return units
      // Its jobs do not count as due meanwhile, so the member does not poll for them.
      if (wanted.has(cap)) return 0
      if (claim === undefined) return units
      if (granted.has(cap)) return 0
      // Without a reservation, each call would count the same free units again.
      if (!claim.isExpired || !claim.shares.has(cap)) cap.reserve(units)
      claim.shares.add(cap)
      if (claim.isExpired) cap.expire()
      return Math.min(units, cap.room)
    },
    get claim() {
      return claim
    },
    get isWaiting() {
      return wanted.size + granted.size > 0
    },
  }
}
