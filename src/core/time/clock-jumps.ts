/**
 * Decides when a client follows a jump of the server's clock. The clock may be wrong for a while, for
 * example if it was set manually, and timestamps from a wrong clock do harm for as long as the
 * clock was off by. So the client keeps sampling, and follows once the server has repeated the new
 * time for 30 seconds.
 *
 * It follows at once if something else confirms the jump: the machine has slept for that long, or its
 * own clock shows the same time.
 */
export interface ClockJumps {
  /**
   * Whether to set the clock to this offset from monotonic time. `at` is the monotonic time of the
   * sample.
   */
  shouldFollow(offset: number, at: number): boolean
  /**
   * How far the server's clock was ahead of the machine's own at the first sample. The clock may be
   * wrong by this much until the server has repeated its time for 30 seconds. Zero if both nearly
   * agree.
   */
  readonly lead: number
  /** Whether a jump awaits confirmation, so that the client should take samples more often. */
  readonly isPending: boolean
}

/**
 * The client follows smaller changes at once: a clock that is corrected, or another server after a
 * failover.
 */
export const MIN_CLOCK_JUMP_MS = 10_000
/** How long the server must repeat a new time before the client follows it. */
export const JUMP_CONFIRMATION_MS = 30_000
// Clocks of hosts are often wrong by minutes. If a server's clock is ahead by more than this, it is
// probably misconfigured.
const MAX_PLAUSIBLE_LEAD_MS = 600_000

/**
 * The time without a jump that awaits confirmation, for deleting by age. The usual small error of the
 * clock is not subtracted, so that an age of 0 includes what has just ended.
 */
export function confirmedTime(now: number, aheadMs: number): number {
  return aheadMs > MIN_CLOCK_JUMP_MS ? now - Math.ceil(aheadMs) : now
}

/** What the machine's own clock shows. */
export interface MachineClock {
  /** The machine's time at the zero of monotonic time, read when the process started, plus its sleep since. */
  readonly origin: number
  /** Grows while the machine sleeps, by that time in milliseconds. */
  readonly slept: () => number
}

interface ReportedOffset {
  readonly offset: number
  readonly since: number
}

export function createClockJumps({ origin, slept }: MachineClock): ClockJumps {
  const sleptAtStart = slept()
  let followed: { readonly offset: number; readonly slept: number } | undefined
  let reported: ReportedOffset | undefined
  let lead = 0

  function follow(offset: number): void {
    followed = { offset, slept: slept() }
    reported = undefined
    lead = 0
  }

  /**
   * The first sample. It can only be compared with the machine's own clock, which is wrong more
   * often, so the client follows it.
   */
  function followFirstSample(offset: number, at: number): void {
    follow(offset)
    if (offset - origin <= MAX_PLAUSIBLE_LEAD_MS) return
    lead = offset - origin
    reported = { offset, since: at }
  }

  function isConfirmedByMachine(
    offset: number,
    since: { readonly offset: number; readonly slept: number },
  ) {
    const now = slept()
    return (
      isNear(offset, since.offset + now - since.slept) ||
      isNear(offset, origin + now - sleptAtStart)
    )
  }

  return {
    shouldFollow(offset, at) {
      if (followed === undefined) {
        followFirstSample(offset, at)
        return true
      }
      const isRepeated = reported !== undefined && isNear(offset, reported.offset)
      const isConfirmed = isRepeated && at - (reported?.since ?? at) >= JUMP_CONFIRMATION_MS
      if (isNear(offset, followed.offset)) {
        // Clocks drift apart by seconds in a day.
        followed = { ...followed, offset }
        if (isConfirmed || lead === 0) [reported, lead] = [undefined, 0]
        return true
      }
      if (isConfirmed || isConfirmedByMachine(offset, followed)) {
        follow(offset)
        return true
      }
      if (!isRepeated) reported = { offset, since: at }
      return false
    },
    get lead() {
      return lead
    },
    get isPending() {
      return reported !== undefined
    },
  }
}

function isNear(one: number, other: number): boolean {
  return Math.abs(one - other) <= MIN_CLOCK_JUMP_MS
}
