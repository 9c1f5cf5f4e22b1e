import { hasGroup, queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { ClaimSlots } from '../capacity/slots.ts'
import type { Claim } from '../claimer-types.ts'
import type { DiscoveryOptions, QueueDiscovery } from '../discovery/queue-finder.ts'
import { forgetEmpty } from '../plan/fairness.ts'
import type { Priorities } from '../plan/fairness.ts'
import type { ClaimPlan, Room } from '../plan/probes.ts'
import { interleave } from '../plan/queue-turns.ts'
import { recordLimitedScan } from '../plan/scan-progress.ts'
import type { ClaimBounds, ClaimSender, LimitedResult } from '../send/claim-sender.ts'
import type { JobsLeft } from './limit-statements.ts'
import type { LimitedQueues } from './limited-queues.ts'

/** The claims of queues with limits for all workers. Each is for one queue and its groups. */
interface LimitedClaims extends Pick<LimitedQueues, 'has'> {
  claim(names: readonly StoredQueue[], free: number): Promise<Claim>
  /**
   * How many groups a claim probes. Normally it is one for each job, which is the fairest. But a group costs the
   * server several times as much as a job. So while runs are short, a claim takes several jobs from fewer groups.
   */
  groupsToProbe(queue: string, free: number): number
}

interface LimitedClaimsOptions extends DiscoveryOptions {
  readonly slots: ClaimSlots
  readonly sender: ClaimSender
  readonly room: Room
  readonly priorities: Priorities
  readonly discovery: () => QueueDiscovery
  readonly planOf: (names: readonly StoredQueue[], limit: number) => ClaimPlan
  readonly beginScan: (max: number) => ClaimBounds
  readonly onScanned: (hasMore: boolean) => void
}

// Other workers wait for the lock of the queue meanwhile.
export const MAX_LIMITED_CLAIM_SIZE = 200
const MAX_SHARE = 10
// Some of them may have no jobs after all.
const MIN_GROUPS = 4

export function createLimitedClaims(
  limits: LimitedQueues,
  options: LimitedClaimsOptions,
): LimitedClaims {
  const { clock, space, slots, positions, sender, room, priorities, discovery } = options
  const { waits } = limits
  /** How many jobs a group of the queue is expected to return, if more than one. */
  const shares = new Map<string, number>()

  async function send(queue: string, names: readonly StoredQueue[], free: number): Promise<Claim> {
    const isCapped = slots.caps.watchFull()
    const limit = sizeOf(queue, free)
    const plan = { ...options.planOf(names, limit), mustCount: true }
    if (plan.rows.length === 0) return { jobs: [], hasMore: false, isCapped }
    const bounds = options.beginScan(limit)
    waits.beginClaim()
    const { jobs, reports } = await sender.sendLimited(plan, { ...bounds, queue })
    waits.record(queue, { reports, jobs: jobs.length })
    if (jobs.length > 0) slots.noteClaim(false)
    recordShare(queue, { jobs, reports })
    const leftByName = new Map(reports.map((each) => [each.queue, each.left]))
    // Without the lock it has probed nothing.
    const leftIn = (name: StoredQueue): JobsLeft => leftByName.get(name) ?? 'any'
    const left = recordLimitedScan(plan, jobs, { space, positions, now: bounds.dueBefore, leftIn })
    discovery().scanned?.(plan, jobs, left)
    priorities.count(jobs)
    if (plan.rotated !== null && leftIn(plan.rotated.queue) === 'none')
      forgetEmpty(plan, jobs, priorities)
    options.onScanned(left.length > 0 || plan.rotated !== null)
    const hasMore = discovery().hasNext(room)
    return { jobs: interleave(jobs), hasMore, isCapped, isLimited: true, reports }
  }

  function sizeOf(queue: string, free: number): number {
    return Math.min(MAX_LIMITED_CLAIM_SIZE, free, room.freeOfQueue(queue))
  }

  function recordShare(queue: string, { jobs, reports }: LimitedResult): void {
    if (jobs.length === 0) return
    const served = new Set(jobs.map((job) => job.queue))
    const couldGiveMore = reports.every(
      (each) =>
        !hasGroup(each.queue) ||
        !served.has(each.queue) ||
        (each.left !== 'none' && !each.isFull && each.waitMs === 0),
    )
    const share = Math.min(
      MAX_SHARE,
      (couldGiveMore ? 2 : 1) * Math.round(jobs.length / served.size),
    )
    if (share > 1) shares.set(queue, share)
    else shares.delete(queue)
  }

  return {
    has: limits.has,
    async claim(names, free) {
      const queue = queueOf(names[0] ?? '')
      // Otherwise one of them has become limited just now, and the next claim starts to search.
      if (names.every((name) => queueOf(name) === queue)) {
        if (limits.isCounted(queue)) return send(queue, names, free)
        await limits.count(queue)
        if (discovery().isSearching && limits.isCounted(queue))
          await sender.prepareLimited?.(queue, clock.now())
      }
      return { jobs: [], hasMore: true }
    },
    groupsToProbe(queue, free) {
      const areRunsShort = slots.free() > slots.idle
      const share = areRunsShort ? (shares.get(queue) ?? 1) : 1
      return Math.max(MIN_GROUPS, Math.ceil(sizeOf(queue, free) / share))
    },
  }
}
