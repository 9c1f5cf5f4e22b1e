/**
 * How many members with a backlog have a turn at once in one database. A turn lasts from a reservation of slots until
 * its jobs have started. If all members claimed at once, each would get a job or two, and the slots would stay empty
 * while the claims queue.
 */
export const MAX_TURNS = 4

/**
 * A limit that the members of a fleet's worker have in common: the slots, or one cap. Each unit is
 * free, `held` for a job or batch, or `reserved` for a claim.
 */
export class Quota {
  // The sums over all shares.
  taken = 0
  held = 0
  reserved = 0
  /** The shares that need a unit, longest wait first. Idle members are not among them. */
  readonly waiters: Set<Share> = new Set()
  /** Only for slots: the shares that do not wait, but will soon, because their members have a backlog. */
  readonly expected: Set<Share> = new Set()
  readonly #shares = new WeakMap<ShareOwner, Share>()
  readonly #max: () => number
  readonly #maxTurnSize: () => number

  /** `maxTurnSize`: how many units a turn may get, if that is more than an equal part. */
  constructor(max: () => number, maxTurnSize = (): number => 0) {
    this.#maxTurnSize = maxTurnSize
    this.#max = max
  }

  /** Negative after the limit was lowered. */
  get free(): number {
    return this.#max() - this.held - this.reserved
  }

  get isUnused(): boolean {
    return this.taken + this.held + this.reserved + this.waiters.size === 0
  }

  shareOf(owner: ShareOwner): Share {
    let share = this.#shares.get(owner)
    if (share === undefined) this.#shares.set(owner, (share = new Share(this, owner)))
    return share
  }

  /** Gives the free units to the waiting shares that have the fewest. Returns those shares. */
  distribute(): ReadonlySet<Share> {
    const served = new Set<Share>()
    while (this.free > 0) {
      const [first, second] = this.#twoSmallest()
      if (first === undefined) break
      const gap = (second ?? first).size - first.size
      const turn = first.owner.hasJobs ? Math.min(this.free / MAX_TURNS, this.#maxTurnSize()) : 0
      const units = Math.ceil(Math.max(gap, turn, this.free / this.waiters.size))
      first.grant(Math.min(this.free, units, this.fairRoom(first)))
      served.add(first)
    }
    return served
  }

  /** How many more units it may get. A member with slow jobs would otherwise collect the units that the others free while they claim (ADR 85). */
  fairRoom(share: Share): number {
    const others = this.expected.size - Number(this.expected.has(share))
    if (others === 0 || !share.owner.isSlow()) return Number.POSITIVE_INFINITY
    const isCounted = this.waiters.has(share) || this.expected.has(share)
    const members = this.waiters.size + this.expected.size + (isCounted ? 0 : 1)
    return Math.max(1, Math.floor(this.#max() / members)) - share.size
  }

  /** No more shares than units can have any, so the search ends early unless all turns are taken. */
  #twoSmallest(): readonly (Share | undefined)[] {
    let first: Share | undefined
    let second: Share | undefined
    for (const share of this.waiters) {
      if (share.taken <= share.held && !share.mayReserve) continue
      if (this.fairRoom(share) <= 0) continue
      if (first === undefined || share.size < first.size) [first, second] = [share, first]
      else if (second === undefined || share.size < second.size) second = share
      if (second?.size === 0) break
    }
    return [first, second]
  }
}

export interface ShareOwner {
  /** The shares for which the member wants a reservation. A grant removes its share. */
  readonly wanted: Set<Share>
  /** The shares that have got one, until the next claim begins. */
  readonly granted: Set<Share>
  /** Whether the member's last claim filled a reservation. */
  hasJobs: boolean
  /** Whether its last claim has left due jobs, and another one follows soon. */
  hasMore: boolean
  isSlow(): boolean
  /** The caller has to `balance` the share and `distribute` its quota soon. */
  onChanged(share: Share): void
  onServed(): void
}

/** What one member has of a quota. */
export class Share {
  readonly quota: Quota
  readonly owner: ShareOwner
  /** The member's jobs or batches. Those beyond `held` must wait. */
  taken = 0
  held = 0
  /** Only for slots: the shares in the member's database that have a turn. */
  turns: Set<Share> | undefined
  #reserved = 0
  /** A reservation that others may use again. The claim keeps its size. */
  #expired = 0

  constructor(quota: Quota, owner: ShareOwner) {
    this.quota = quota
    this.owner = owner
  }

  get size(): number {
    return this.held + this.#reserved
  }

  /** How many more units the member's claim may fill. */
  get room(): number {
    return Math.max(0, this.size + this.#expired - this.taken)
  }

  /** Whether another member waits for a unit. */
  get isContended(): boolean {
    const { waiters } = this.quota
    return waiters.size > (waiters.has(this) ? 1 : 0)
  }

  /** A member without a backlog needs no turn, so that a new job does not wait for a whole round. */
  get mayReserve(): boolean {
    return !this.owner.hasJobs || (this.turns?.size ?? 0) < MAX_TURNS
  }

  /** Counts more or fewer jobs. New ones use the reservation, then units that nobody waits for. */
  count(by: number): void {
    this.taken += by
    this.quota.taken += by
    if (by > 0) {
      const missing = Math.max(0, this.taken - this.held)
      const reserved = Math.min(missing, this.#reserved)
      this.#expired = 0
      this.#add(Math.min(missing, reserved + this.#available()), -reserved)
    } else {
      // It has had its turn.
      this.quota.waiters.delete(this)
      this.owner.onChanged(this)
    }
  }

  /** Sets `held`, whatever the limit. */
  hold(units: number): void {
    this.#add(units - this.held, 0)
  }

  /** Raises `room` towards `units`, unless that would overtake a waiting share. */
  reserve(units: number): void {
    const added = Math.min(units - this.room, this.#available())
    if (added > 0) this.#add(0, added)
  }

  expire(): void {
    this.#expired += this.#reserved
    this.#add(0, -this.#reserved)
  }

  cancelReservation(): void {
    this.expire()
    this.#expired = 0
  }

  /** Returns the units that no job needs, and joins or leaves the waiters. */
  balance(): void {
    if (this.held > this.taken) this.hold(this.taken)
    if (this.#reserved === 0 && this.taken === this.held) this.turns?.delete(this)
    const { waiters, expected } = this.quota
    if (this.taken > this.held || this.owner.wanted.has(this)) waiters.add(this)
    else waiters.delete(this)
    if (this.turns !== undefined && this.owner.hasMore && !waiters.has(this)) expected.add(this)
    else expected.delete(this)
  }

  /** Jobs that are claimed already come first. */
  grant(units: number): void {
    const { wanted, granted, hasJobs } = this.owner
    const held = Math.min(units, this.taken - this.held)
    const rest = units > held && this.mayReserve && wanted.delete(this) ? units - held : 0
    if (rest > 0) granted.add(this)
    if (rest > 0 && hasJobs) this.turns?.add(this)
    // A claim that may find little leaves half, so that other members need not wait for it.
    this.#add(held, hasJobs ? rest : Math.ceil(rest / 2))
    this.quota.waiters.delete(this)
    this.balance()
  }

  #available(): number {
    return this.isContended ? 0 : Math.max(0, Math.min(this.quota.free, this.quota.fairRoom(this)))
  }

  #add(held: number, reserved: number): void {
    this.held += held
    this.#reserved += reserved
    this.quota.held += held
    this.quota.reserved += reserved
    this.owner.onChanged(this)
  }
}
