import { hasGroup, queueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import type { Clock } from '../../core/time/clock.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Lane } from '../../database/connections/executor.ts'
import type { QueueSettings } from '../../queues/queue-settings.ts'
import type { LostClaims } from './send/lost-claims.ts'
import { createClaimSender } from './send/claim-sender.ts'
import type { ClaimBounds, ClaimSender } from './send/claim-sender.ts'
import type { ClaimedRow } from './send/claim-statements.ts'
import type { Claim, ProbingClaimer } from './claimer-types.ts'
import type { ProbeRow } from './send/due-rows.ts'
import { createPriorities, forgetEmpty, withRotation } from './plan/fairness.ts'
import { latestDueTime } from './latest-due-time.ts'
import type { LimitedQueues } from './limits/limited-queues.ts'
import { readNextDue } from './discovery/next-due-reader.ts'
import type { NextDueReader } from './discovery/next-due-reader.ts'
import { lookBeforeMarks, waitingLevels } from './discovery/peek-statements.ts'
import { peekParams, probeParams } from './send/probe-params.ts'
import { hasSeveralPriorities, idleUnderCaps, planClaim } from './plan/probes.ts'
import type { ClaimPlan, ProbeSpace, Room } from './plan/probes.ts'
import { interleave, isCut, queuesServed, shareOfFound, shareOfQueue } from './plan/queue-turns.ts'
import { createQueueFinder } from './discovery/queue-finder.ts'
import type { QueueFinder, ScanResult } from './discovery/queue-finder.ts'
import type { ServedQueues } from './discovery/served-queues.ts'
import { createRescans } from './discovery/rescans.ts'
import type { ScanPositions } from './plan/scan-positions.ts'
import {
  isCutByCaps,
  lowerPositions,
  recordPeek,
  recordScan,
  recordLimitedScan,
} from './plan/scan-progress.ts'
import type { ClaimSlots } from './capacity/slots.ts'
import { createGroupShares, MAX_LIMITED_CLAIM_SIZE } from './limits/group-shares.ts'
import type { JobsLeft } from './limits/limit-statements.ts'
import { isAdmitted } from './send/admission.ts'
import type { Admit } from './send/admission.ts'

export interface ClaimerOptions {
  readonly worker: string
  readonly clock: Clock
  /** How far the clock may be ahead, in milliseconds. */
  readonly aheadMs: () => number
  readonly space: ProbeSpace
  /**
   * With it the claimer searches for the queues and groups that have due jobs, as soon as it serves a pattern, a group or
   * a limited queue. Without it each claim probes the queues of `space`.
   */
  readonly served?: ServedQueues
  /** It searches from the start. */
  readonly hasGroups?: boolean
  readonly limits?: LimitedQueues | undefined
  readonly slots: ClaimSlots
  readonly positions: ScanPositions
  readonly lostClaims: LostClaims
  readonly admit: Admit
  /** How many slots a priority gets for each slot of the next one; null: no rotation. */
  readonly ratio: number | null
  /** No jobs are claimed from paused queues. */
  readonly queues: Pick<QueueSettings, 'isPaused' | 'ready'>
  /** Whether notifications arrive. */
  readonly isListening: () => boolean
  readonly claimLane: Lane
  readonly nextDueReader?: NextDueReader
  readonly sender?: ClaimSender
  /** For rescans, which may be slow. */
  readonly scanLane: Lane
}

// If the response is lost, all jobs of the claim have to be returned.
export const MAX_CLAIM_SIZE = 1_000
const PEEK_INTERVAL_MS = 1_000
// A rescan also finds jobs for which there is no free slot at the moment.
const ROOM_FOR_ALL: Room = { freeOfKind: () => MAX_CLAIM_SIZE, freeOfQueue: () => MAX_CLAIM_SIZE }

export function createClaimer(options: ClaimerOptions): ProbingClaimer {
  const { clock, space, served, limits, slots, positions, lostClaims, ratio } = options
  const priorities = createPriorities()
  const groupShares = createGroupShares()
  const rescans = createRescans(clock, options.isListening)
  const sender = options.sender ?? createClaimSender(options)
  const room = withinLimits(withoutPaused(slots))
  let queueFinder: QueueFinder | null = null
  let batchShares: ReadonlyMap<StoredQueue, number> | undefined
  let turn = 0
  let hadMore = true
  let claimedAt = Number.NEGATIVE_INFINITY
  let nextPeek = Number.NEGATIVE_INFINITY
  if (served?.names === null || options.hasGroups === true) startSearching()

  function startSearching(): void {
    if (served === undefined || queueFinder !== null) return
    queueFinder = createQueueFinder({ ...options, served })
    rescans.request()
  }

  async function catchUp(): Promise<void> {
    await options.queues.ready(options.claimLane)
    await lostClaims.returnAll()
    await limits?.sync()
    if (limits?.exist === true) startSearching()
  }

  async function claim(only?: ReadonlySet<StoredQueue>): Promise<Claim> {
    await catchUp()
    if (queueFinder?.hasSearched === false) await rescan()
    if (queueFinder !== null) await queueFinder.refreshDueTimes()
    await findPriorities()
    // Corrects the clock if the machine was suspended. Otherwise the new leases would be over already.
    await options.claimLane.ready()
    // If the clock was ahead and has just been corrected, the scan positions are in the future.
    if (clock.now() < claimedAt) positions.forget()
    // There must be no `await` from here to the statement. Notifications that arrived before are part of
    // the plan. Those that arrive later lower the positions that this scan will set.
    const free = Math.min(MAX_CLAIM_SIZE, slots.free())
    const found =
      queueFinder?.next(free, room, (queue) => groupsToProbe(queue, free)) ??
      space.queues.filter((queue) => only?.has(queue) !== false)
    batchShares = slots.sharesOf?.(found)
    const names = batchShares === undefined ? found : [...batchShares.keys()]
    if (limits === undefined || !names.some(limits.has)) return claimUnlimited(names, free)
    const queue = queueOf(names[0] ?? '')
    const isAlone = names.every((name) => queueOf(name) === queue)
    if (isAlone && limits.isCounted(queue)) return claimLimited(limits, { queue, names, free })
    // Otherwise it has become limited just now, and the next claim starts to search.
    if (isAlone) await limits.count(queue)
    if (isAlone && queueFinder !== null && limits.isCounted(queue))
      await sender.prepareLimited?.(queue, clock.now())
    return { jobs: [], hasMore: true }
  }

  async function claimUnlimited(names: readonly StoredQueue[], free: number): Promise<Claim> {
    const finder = queueFinder
    const wasCapped = slots.caps.watchFull()
    const group = names.find(hasGroup)
    const limit = group === undefined ? free : sizeForGroups(queueOf(group), free)
    // Queues share the jobs that will wait for slots, so that they still take turns.
    const share =
      finder === null
        ? shareOfQueue(limit, { idle: slots.idle, queues: names.length })
        : shareOf(limit, names)
    const plan = planOf(names, limit, share)
    if (plan.rows.length === 0 || limit === 0)
      return { jobs: [], hasMore: false, isCapped: wasCapped }
    const bounds = beginScan(limit)
    const idle = Math.min(
      limit,
      slots.idle,
      idleUnderCaps(plan, slots.caps, group === undefined ? undefined : limit),
    )
    const { jobs, isTruncated } = await sender.send(plan, { ...bounds, idle })
    if (jobs.length > 0) slots.noteClaim(jobs.length > idle)
    // A truncated claim is like a smaller one that was full.
    const size = isTruncated ? jobs.length : limit
    const left: ProbeRow[] | null = finder === null ? null : []
    recordScan(plan, jobs, { space, positions, now: bounds.dueBefore, limit: size, left })
    if (left !== null) finder?.scanned(plan, jobs, left)
    if (isTruncated) {
      priorities.count(jobs)
      // Queues that it did not reach keep their turn.
      turn += queuesServed(plan, jobs)
      hadMore = true
      return { jobs: interleave(jobs), hasMore: true, truncatedAfter: Math.max(0, size - idle) }
    }
    record(plan, jobs, limit)
    hadMore ||= queueFinder?.hasNext(room) ?? false
    const isCapped = wasCapped || (slots.caps.exist && isCutByCaps(plan, jobs))
    if (share === limit) return { jobs, hasMore: hadMore, isCapped }
    // A queue that returned its whole share may have more jobs, like a claim that was full.
    hadMore ||= isCut(plan, jobs)
    return { jobs: interleave(jobs), hasMore: hadMore, isCapped }
  }

  async function claimLimited(
    { waits }: LimitedQueues,
    {
      queue,
      names,
      free,
    }: { readonly queue: string; readonly names: readonly StoredQueue[]; readonly free: number },
  ): Promise<Claim> {
    const isCapped = slots.caps.watchFull()
    const limit = limitedSize(queue, free)
    const plan = { ...planOf(names, limit, shareOf(limit, names)), mustCount: true }
    if (plan.rows.length === 0) return { jobs: [], hasMore: false, isCapped }
    const bounds = beginScan(limit)
    waits.beginClaim()
    const { jobs, reports } = await sender.sendLimited(plan, { ...bounds, queue })
    waits.record(queue, { reports, jobs: jobs.length })
    if (jobs.length > 0) slots.noteClaim(false)
    groupShares.record(queue, { jobs, reports })
    const leftByName = new Map(reports.map((each) => [each.queue, each.left]))
    // Without the lock it has probed nothing.
    const leftIn = (name: StoredQueue): JobsLeft => leftByName.get(name) ?? 'any'
    const left = recordLimitedScan(plan, jobs, { space, positions, now: bounds.dueBefore, leftIn })
    queueFinder?.scanned(plan, jobs, left)
    priorities.count(jobs)
    if (plan.rotated !== null && leftIn(plan.rotated.queue) === 'none')
      forgetEmpty(plan, jobs, priorities)
    hadMore = left.length > 0 || plan.rotated !== null
    const hasMore = queueFinder?.hasNext(room) ?? false
    return { jobs: interleave(jobs), hasMore, isCapped, isLimited: true, reports }
  }

  function limitedSize(queue: string, free: number): number {
    return Math.min(MAX_LIMITED_CLAIM_SIZE, free, room.freeOfQueue(queue))
  }

  function groupsToProbe(queue: string, free: number): number {
    return groupShares.groupsFor(queue, {
      size: limitedSize(queue, free),
      areRunsShort: slots.free() > slots.idle,
    })
  }

  function beginScan(max: number): ClaimBounds {
    positions.beginScan()
    queueFinder?.beginScan()
    claimedAt = clock.now()
    return { max, now: claimedAt, dueBefore: latestDueTime(claimedAt, options.aheadMs()) }
  }

  /** The groups of a queue together get what one of the other queues gets in their common claim. */
  function sizeForGroups(queue: string, free: number): number {
    // A smaller claim would leave batches half empty.
    const others = slots.isForBatches === true ? 1 : Math.max(1, (queueFinder?.queueCount ?? 1) - 1)
    return Math.min(room.freeOfQueue(queue), shareOfFound(free, others))
  }

  function shareOf(limit: number, names: readonly StoredQueue[]): number {
    return batchShares === undefined ? shareOfFound(limit, names.length) : limit
  }

  function planOf(queues: readonly StoredQueue[], limit: number, share: number): ClaimPlan {
    // Queues from the finder are in the order of their turns already.
    const found = queueFinder === null ? { turn } : { turn: 0, mayHave: queueFinder.mayHave }
    const freeOfQueue = (queue: StoredQueue): number =>
      batchShares?.get(queue) ?? room.freeOfQueue(queue)
    const plan = planClaim(
      space,
      { slots: { ...room, freeOfQueue }, positions, limit, share, ...found },
      queues,
    )
    // Only a claim that counts keeps to the share of a group over all its priorities.
    const hasShares =
      batchShares !== undefined ||
      (share < limit && queues.some(hasGroup) && hasSeveralPriorities(plan))
    const counting = hasShares ? { ...plan, mustCount: true } : plan
    return ratio === null ? counting : withRotation(counting, { priorities, ratio })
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
  function withoutPaused(all: Room): Room {
    return {
      freeOfKind: all.freeOfKind,
      freeOfQueue: (queue) => (options.queues.isPaused(queue) ? 0 : all.freeOfQueue(queue)),
    }
  }

  /** The same, but limited queues get no room while they wait, and none to prefetch. */
  function withinLimits(all: Room): Room {
    if (limits === undefined) return all
    return {
      freeOfKind: all.freeOfKind,
      freeOfQueue(queue) {
        const free = all.freeOfQueue(queue)
        if (free === 0 || !limits.has(queue)) return free
        return limits.waits.has(queueOf(queue)) ? 0 : Math.min(free, slots.immediate())
      },
    }
  }

  function allProbes(all: Room): ClaimPlan {
    const state = { slots: withoutPaused(all), positions, turn: 0, limit: MAX_CLAIM_SIZE }
    return planClaim(space, state, queueFinder?.busy(withoutPaused(all)))
  }

  async function scanBeforePositions(): Promise<ScanResult> {
    const rows = await options.scanLane.run(
      lookBeforeMarks,
      peekParams(allProbes(ROOM_FOR_ALL).rows),
    )
    const hasGroups = served !== undefined && rows[0]?.has_groups === true
    if (hasGroups) startSearching()
    return {
      found: lowerPositions(rows, space, positions) || hasGroups,
      worked: rows[0]?.worked ?? 0,
    }
  }

  async function rescan(): Promise<boolean> {
    if (queueFinder !== null) return rescans.run(queueFinder.search, true)
    return positions.areSet && rescans.run(scanBeforePositions, false)
  }

  return {
    async claim(only) {
      // The scan positions have counted the refused jobs. Their slots are still free.
      const all = await claim(only)
      return all.jobs.every(isAdmitted)
        ? all
        : { ...all, jobs: all.jobs.filter(isAdmitted), hasMore: true }
    },
    catchUp,
    async nextDue() {
      if (queueFinder?.needsSearch === true && slots.idle > 0 && !rescans.areSlow) rescans.request()
      if (queueFinder !== null) return queueFinder.nextDue(room)
      const params = peekParams(allProbes(slots).rows)
      const row = await (options.nextDueReader?.(params) ?? readNextDue(options.claimLane, params))
      if (served === undefined || row?.has_groups !== true) return row?.due_at ?? null
      startSearching()
      return clock.now()
    },
    async hasDueJobs(names) {
      const plan = planClaim(space, { slots: ROOM_FOR_ALL, positions, turn: 0, limit: 1 }, names)
      const row = await readNextDue(options.claimLane, peekParams(plan.rows))
      return (row?.due_at ?? Number.POSITIVE_INFINITY) <= clock.now()
    },
    markQueueDue(queue, due) {
      if (hasGroup(queue)) startSearching()
      const tracker = queueFinder ?? positions
      tracker.markQueueDue(queue, due)
    },
    startSearching,
    get isSearching() {
      return queueFinder !== null
    },
    scanFromStart() {
      if (rescans.areFast) positions.forget()
    },
    rescan,
    requestRescan: rescans.request,
    mayRescan: () => rescans.untilNext === 0,
    untilRescan: () => rescans.untilNext,
  }
}
