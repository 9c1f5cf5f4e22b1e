import type { Clock } from '../../core/time/clock.ts'
import type { Claim, Claimer, ProbingClaimer } from './claimer-types.ts'
import type { ClaimSlots } from './capacity/slots.ts'
import type { LimitWaits } from './limits/limit-waits.ts'

/** A claimer for some kinds of a worker, and the slots as they count for those kinds. */
export interface KindClaimer {
  readonly claimer: Claimer & Pick<ProbingClaimer, 'hasRoomForBacklog'>
  /** Replaces the claim of `claimer`. */
  readonly claim?: Claimer['claim']
  readonly slots: Pick<ClaimSlots, 'free' | 'isForBatches'>
}

interface TurnOptions {
  readonly clock: Clock
  readonly waits: Pick<LimitWaits, 'watch'>
  /** A number in [0, 1). */
  readonly random: () => number
}

// While one claimer keeps finding jobs, another that had no more is tried again after this time.
const RETRY_INTERVAL_MS = 20

/**
 * Several claimers as one. A job of a batch handler needs a fraction of a slot, so each such kind has a claimer of its
 * own, and all other kinds have one together. They take turns.
 */
export function takeTurns(
  members: readonly KindClaimer[],
  { clock, waits, random }: TurnOptions,
): Claimer {
  const claimers = members.map(({ claimer }) => claimer)
  const [first] = claimers
  if (first !== undefined && claimers.length === 1 && members[0]?.slots.isForBatches !== true)
    return first
  /** When each one last had no more jobs, unless a job was announced since. */
  const emptyAt = new Map<KindClaimer, number>()
  let order = members
  let hasWaitEnded = false
  if (members.length > 1) waits.watch(() => (hasWaitEnded = true))

  // The first claim after the wait for a limit takes its token or slot. A claimer that is busy with another queue is always
  // last, and a fixed rotation can stay in step with the limit, so the order is random then.
  function shuffle(): void {
    const shuffled: KindClaimer[] = []
    for (const member of members)
      shuffled.splice(Math.floor(random() * (shuffled.length + 1)), 0, member)
    order = shuffled
    hasWaitEnded = false
    emptyAt.clear()
  }

  async function claim(only: Parameters<Claimer['claim']>[0]): Promise<Claim> {
    let result: Claim = { jobs: [], hasMore: false }
    let isCapped = false
    if (hasWaitEnded) shuffle()
    if (!hasMore()) emptyAt.clear()
    for (const member of candidates()) {
      // Before the claim, so that a notification during it counts.
      emptyAt.set(member, clock.elapsed())
      result = await (member.claim ?? member.claimer.claim)(only)
      isCapped ||= result.isCapped === true
      if (result.hasMore) emptyAt.delete(member)
      if (result.jobs.length === 0) continue
      order = [...order.filter((each) => each !== member), member]
      break
    }
    const mayResume = result.jobs.length > 0 && members.some(isResumed)
    return { ...result, hasMore: hasMore() || mayResume, isCapped, isImmediate: true }
  }

  /** Lazy, because each claim changes the shares of the others. */
  function* candidates(): Iterable<KindClaimer> {
    for (const member of order) {
      const isRecent =
        clock.elapsed() - (emptyAt.get(member) ?? Number.NEGATIVE_INFINITY) < RETRY_INTERVAL_MS
      if (isRecent ? isResumed(member) : member.slots.free() > 0) yield member
    }
    for (const member of order) if (isResumed(member)) yield member
  }

  function hasMore(): boolean {
    return members.some((member) => !emptyAt.has(member) && member.slots.free() > 0)
  }

  const each = (action: (claimer: Claimer) => void): void => claimers.forEach(action)

  return {
    claim,
    catchUp: async () => first?.catchUp(),
    async nextDue() {
      const times = await Promise.all(claimers.map((claimer) => claimer.nextDue()))
      const known = times.filter((time) => time !== null)
      return known.length === 0 ? null : Math.min(...known)
    },
    async rescan() {
      const due = claimers.filter((claimer) => claimer.untilRescan() === 0)
      const found = await Promise.all(due.map((claimer) => claimer.rescan()))
      return found.includes(true)
    },
    untilRescan: () => Math.min(...claimers.map((claimer) => claimer.untilRescan())),
    requestRescan: () => each((claimer) => claimer.requestRescan()),
    scanFromStart: () => each((claimer) => claimer.scanFromStart()),
    markQueueDue(queue, due, isLeft) {
      emptyAt.clear()
      each((claimer) => claimer.markQueueDue(queue, due, isLeft))
    },
    get isSearching() {
      return claimers.some((claimer) => claimer.isSearching)
    },
  }
}

/** A claimer also has no more jobs if its queues have their fair shares. That ends without a notification. */
function isResumed({ claimer, slots }: KindClaimer): boolean {
  return slots.free() > 0 && claimer.hasRoomForBacklog()
}
