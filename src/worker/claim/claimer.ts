import type { Clock } from '../../core/time/clock.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Lane } from '../../database/connections/executor.ts'
import type { QueueSettings } from '../../queues/queue-settings.ts'
import type { LostClaims } from '../maintenance/lost-claims.ts'
import { createClaimSender } from './claim-sender.ts'
import type { ClaimedRow } from './claim-statements.ts'
import type { ProbeRow } from './due-rows.ts'
import { createPriorities, forgetEmpty, withRotation } from './fairness.ts'
import { latestDueTime } from './latest-due-time.ts'
import { readNextDue } from './next-due-reader.ts'
import type { NextDueReader } from './next-due-reader.ts'
import { lookBeforeMarks, waitingLevels } from './peek-statements.ts'
import { probeParams } from './probe-params.ts'
import { idleUnderCaps, planClaim } from './probes.ts'
import type { ClaimPlan, ProbeSpace, Room } from './probes.ts'
import { interleave, isCut, queuesServed, shareOfFound, shareOfQueue } from './queue-turns.ts'
import type { QueueFinder, ScanResult } from './queues/queue-finder.ts'
import type { ScanPositions } from './scan-positions.ts'
import { isCutByCaps, lowerPositions, recordPeek, recordScan } from './scan-progress.ts'
import type { Slots } from './slots.ts'

/**
 * Claims due jobs, as many as there are free slots, with one statement. Between claims it remembers
 * where the next scan starts, which queue and which priorities have their turn, and which claims
 * got no response.
 */
export interface Claimer {
  /** `only`: the other queues are known to have no due jobs. */
  claim(only?: ReadonlySet<string>): Promise<Claim>
  /** Returns the jobs of claims whose responses were lost. Each claim does that first. */
  returnLostClaims(): Promise<void>
  /** When the next job is due, in milliseconds since the epoch; null if there is none. */
  nextDue(): Promise<number | null>
  /**
   * Makes the next scan start from the beginning, if that is fast. Then no separate rescan is
   * needed.
   */
  scanFromStart(): void
  /**
   * Searches for due jobs before the scan positions, on another connection, and moves the positions back to
   * them. Returns whether there were any.
   */
  rescan(): Promise<boolean>
  /**
   * Whether enough time has passed for another rescan: at least a second, and 20 times as long as the
   * server works on one, or 100 times if notifications arrive.
   */
  mayRescan(): boolean
  /** Notifications may have been missed, so the next rescan need not wait. */
  requestRescan(): void
  /** How many milliseconds are left until the next rescan is allowed. */
  untilRescan(): number
}

export interface Claim {
  readonly jobs: readonly ClaimedRow[]
  /** There may be more due jobs: the claim was full, or did not request all of them. */
  readonly hasMore: boolean
  /** The limit of a kind or a queue may have kept it from taking more. */
  readonly isCapped?: boolean
  /** Only if the claim ended before a job that needs a free slot: how many jobs it had prefetched. */
  readonly truncatedAfter?: number
}

export interface ClaimerOptions {
  readonly worker: string
  readonly clock: Clock
  /** How far the clock may be ahead, in milliseconds. */
  readonly aheadMs: () => number
  readonly space: ProbeSpace
  /** Finds the queues that have due jobs; null if each claim probes all queues. */
  readonly queueFinder?: QueueFinder | null
  readonly slots: Slots
  readonly positions: ScanPositions
  readonly lostClaims: LostClaims
  /** How many slots a priority gets for each slot of the next one; null: no rotation. */
  readonly ratio: number | null
  /** No jobs are claimed from paused queues. */
  readonly queues: Pick<QueueSettings, 'isPaused' | 'ready'>
  /** Whether notifications arrive. */
  readonly isListening: () => boolean
  readonly claimLane: Lane
  readonly nextDueReader?: NextDueReader
  /** For rescans, which may be slow. */
  readonly scanLane: Lane
}

// If the response is lost, all jobs of the claim have to be returned.
export const MAX_CLAIM_SIZE = 1_000
const RESCAN_INTERVAL_MS = 1_000
const PEEK_INTERVAL_MS = 1_000
// The delay after a rescan, as a multiple of its duration. If notifications arrive, most jobs that
// were committed late are known already, and a rescan finds only those without a notification.
const RESCAN_DELAY_FACTOR = { listening: 100, polling: 20 }
const MAX_RESCAN_DELAY_MS = 20_000
// The shortest of the last few durations counts. A longer one may only mean that the machine was busy.
const MAX_DURATIONS = 3
// A rescan as fast as this has met few dead index entries.
const FAST_RESCAN_MS = 10
// A rescan also finds jobs for which there is no free slot at the moment.
const ROOM_FOR_ALL: Room = { freeOfKind: () => MAX_CLAIM_SIZE, freeOfQueue: () => MAX_CLAIM_SIZE }

export function createClaimer(options: ClaimerOptions): Claimer {
  const { clock, space, queueFinder = null, slots, positions, lostClaims, ratio } = options
  const priorities = createPriorities()
  const send = createClaimSender(options)
  let turn = 0
  let hadMore = true
  let claimedAt = Number.NEGATIVE_INFINITY
  let nextPeek = Number.NEGATIVE_INFINITY
  let nextRescan = Number.NEGATIVE_INFINITY
  /** How long the server worked on the last rescans, in milliseconds. */
  let durations: readonly number[] = []
  let isRescanRequested = false

  async function claim(only?: ReadonlySet<string>): Promise<Claim> {
    await options.queues.ready(options.claimLane)
    await lostClaims.returnAll()
    if (queueFinder?.hasSearched === false) await rescan()
    if (queueFinder !== null) await queueFinder.refreshDueTimes()
    await findPriorities()
    // Corrects the clock if the machine was suspended. Otherwise the new leases would be over already.
    await options.claimLane.ready()
    // If the clock was ahead and has just been corrected, the scan positions are in the future.
    if (clock.now() < claimedAt) positions.forget()
    // There must be no `await` from here to the statement. Notifications that arrived before are part of
    // the plan. Those that arrive later lower the positions that this scan will set.
    const limit = Math.min(MAX_CLAIM_SIZE, slots.free())
    const queues =
      queueFinder?.next(limit, withoutPaused(slots)) ??
      space.queues.filter((queue) => only?.has(queue) !== false)
    const wasCapped = slots.caps.watchFull()
    // Queues share the jobs that will wait for slots, so that they still take turns.
    const share =
      queueFinder === null
        ? shareOfQueue(limit, { idle: slots.idle, queues: queues.length })
        : shareOfFound(limit, queues.length)
    const plan = planOf(queues, limit, share)
    if (plan.rows.length === 0) return { jobs: [], hasMore: false, isCapped: wasCapped }
    positions.beginScan()
    queueFinder?.beginScan()
    const now = clock.now()
    claimedAt = now
    const dueBefore = latestDueTime(now, options.aheadMs())
    const idle = Math.min(limit, slots.idle, idleUnderCaps(plan, slots.caps))
    const { jobs, isTruncated } = await send(plan, { max: limit, idle, now, dueBefore })
    // A truncated claim is like a smaller one that was full.
    const size = isTruncated ? jobs.length : limit
    const left: ProbeRow[] | null = queueFinder === null ? null : []
    recordScan(plan, jobs, { space, positions, now: dueBefore, limit: size, left })
    if (left !== null) queueFinder?.scanned(plan, jobs, left)
    if (isTruncated) {
      priorities.count(jobs)
      // Queues that it did not reach keep their turn.
      turn += queuesServed(plan, jobs)
      hadMore = true
      return { jobs: interleave(jobs), hasMore: true, truncatedAfter: Math.max(0, size - idle) }
    }
    record(plan, jobs, limit)
    hadMore ||= queueFinder?.hasNext(withoutPaused(slots)) ?? false
    const isCapped = wasCapped || (slots.caps.exist && isCutByCaps(plan, jobs))
    if (share === limit) return { jobs, hasMore: hadMore, isCapped }
    // A queue that returned its whole share may have more jobs, like a claim that was full.
    hadMore ||= isCut(plan, jobs)
    return { jobs: interleave(jobs), hasMore: hadMore, isCapped }
  }

  function planOf(queues: readonly string[], limit: number, share: number): ClaimPlan {
    // Queues from the finder are in the order of their turns already.
    const found = queueFinder === null ? { turn } : { turn: 0, mayHave: queueFinder.mayHave }
    const plan = planClaim(
      space,
      { slots: withoutPaused(slots), positions, limit, share, ...found },
      queues,
    )
    return ratio === null ? plan : withRotation(plan, { priorities, ratio })
  }

  /** Records what the claim revealed about the priorities, and which queue is next. */
  function record(plan: ClaimPlan, jobs: readonly ClaimedRow[], limit: number): void {
    priorities.count(jobs)
    const isFull = jobs.length >= limit
    // If a priority had fewer jobs than its reserved slots, the queue keeps its turn for the next claim.
    const hasTurn = !isFull && forgetEmpty(plan, jobs, priorities)
    if (!hasTurn) turn += 1
    // A claim with rotation did not request all jobs.
    hadMore = isFull || plan.rotated !== null
  }

  /**
   * Finds out which priorities have due jobs. Needed only while there are more jobs than slots. Otherwise
   * all of them are claimed anyway.
   */
  async function findPriorities(): Promise<void> {
    if (ratio === null || !hadMore || clock.elapsed() < nextPeek) return
    const plan = allProbes(slots)
    if (plan.rows.length === 0) return
    nextPeek = clock.elapsed() + PEEK_INTERVAL_MS
    positions.beginScan()
    const now = latestDueTime(clock.now(), options.aheadMs())
    const found = await options.claimLane.run(waitingLevels, {
      ...probeParams(plan.rows),
      now: instantText(now),
    })
    recordPeek(plan, found, { space, positions, now })
    priorities.learn(found)
  }

  /** The same, but without room for paused queues. */
  function withoutPaused(room: Room): Room {
    return {
      freeOfKind: room.freeOfKind,
      freeOfQueue: (queue) => (options.queues.isPaused(queue) ? 0 : room.freeOfQueue(queue)),
    }
  }

  function delayAfterRescan(): number {
    // A search through all queues is slow, so its first duration counts already.
    if (durations.length < MAX_DURATIONS && queueFinder === null) return RESCAN_INTERVAL_MS
    const factor = options.isListening()
      ? RESCAN_DELAY_FACTOR.listening
      : RESCAN_DELAY_FACTOR.polling
    return Math.max(
      RESCAN_INTERVAL_MS,
      Math.min(factor * Math.min(...durations), MAX_RESCAN_DELAY_MS),
    )
  }

  function allProbes(room: Room): ClaimPlan {
    const state = { slots: withoutPaused(room), positions, turn: 0, limit: MAX_CLAIM_SIZE }
    return planClaim(space, state, queueFinder?.busy(withoutPaused(room)))
  }

  async function scanBeforePositions(): Promise<ScanResult> {
    const rows = await options.scanLane.run(
      lookBeforeMarks,
      probeParams(allProbes(ROOM_FOR_ALL).rows),
    )
    return { found: lowerPositions(rows, space, positions), worked: rows[0]?.worked ?? 0 }
  }

  async function rescan(): Promise<boolean> {
    if (queueFinder === null && !positions.areSet) return false
    const startedAt = clock.elapsed()
    // No second rescan may start meanwhile.
    nextRescan = Number.POSITIVE_INFINITY
    isRescanRequested = false
    let delayMs = RESCAN_INTERVAL_MS
    try {
      const { found, worked } = await (queueFinder?.search() ?? scanBeforePositions())
      // The server's measurement is wrong if its clock was set meanwhile.
      const durationMs = Math.min(clock.elapsed() - startedAt, worked)
      durations = [durationMs, ...durations].slice(0, MAX_DURATIONS)
      delayMs = delayAfterRescan()
      return found
    } finally {
      nextRescan = isRescanRequested ? Number.NEGATIVE_INFINITY : clock.elapsed() + delayMs
    }
  }

  function requestRescan(): void {
    isRescanRequested = true
    if (nextRescan !== Number.POSITIVE_INFINITY) nextRescan = Number.NEGATIVE_INFINITY
  }

  return {
    claim,
    returnLostClaims: lostClaims.returnAll,
    async nextDue() {
      if (queueFinder?.needsSearch === true && slots.idle > 0) requestRescan()
      if (queueFinder !== null) return queueFinder.nextDue(withoutPaused(slots))
      const params = probeParams(allProbes(slots).rows)
      return options.nextDueReader?.(params) ?? readNextDue(options.claimLane, params)
    },
    scanFromStart() {
      if (Math.min(...durations) <= FAST_RESCAN_MS) positions.forget()
    },
    rescan,
    requestRescan,
    mayRescan: () => clock.elapsed() >= nextRescan,
    untilRescan: () => Math.max(0, nextRescan - clock.elapsed()),
  }
}
