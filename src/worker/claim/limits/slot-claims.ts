import { toArrayLiteral } from '../../../core/array-literal.ts'
import { queueOf, storedText } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { instantText } from '../../../core/time/instant-text.ts'
import { supersedeJobs } from '../../../jobs/dedup/admission-statements.ts'
import { emitCancelled } from '../../../jobs/workflow/relatives.ts'
import type { Shared } from '../../worker-context.ts'
import { SLOTS } from '../../../jobs/inspect/explain/capacity-statements.ts'
import type { Slot } from '../../../jobs/inspect/explain/capacity-statements.ts'
import type { ClaimSlots } from '../capacity/slots.ts'
import type { Claim, ProbingClaimer } from '../claimer-types.ts'
import type { DiscoveryOptions } from '../discovery/queue-finder.ts'
import { createRescans } from '../discovery/rescans.ts'
import type { ServedQueues } from '../discovery/served-queues.ts'
import { planClaim } from '../plan/probes.ts'
import { interleave } from '../plan/queue-turns.ts'
import { createScanPositions } from '../plan/scan-positions.ts'
import { latestDueTime } from '../send/claim-sender.ts'
import type { ClaimSender } from '../send/claim-sender.ts'
import { isAdmitted } from '../send/admission.ts'
import { MAX_LIMITED_CLAIM_SIZE } from './limited-claims.ts'
import type { LimitedQueues } from './limited-queues.ts'
import { dueSlots, offerSlots } from './slot-statements.ts'
import type { DueSlotsParams } from './slot-statements.ts'

export interface SlotClaimsOptions extends DiscoveryOptions, Partial<Shared<'events'>> {
  readonly limits: LimitedQueues
  readonly aheadMs: () => number
  /** Without it, the claimer serves only the one queue or group of `space`. */
  readonly served?: ServedQueues
  readonly slots: ClaimSlots
  readonly queues: { isPaused(queue: StoredQueue): boolean }
  readonly sender: ClaimSender
}

/** What the worker knows of the jobs with a slot in one queue. */
interface QueueState {
  readonly queue: string
  /** None of them is due earlier, as long as the parameters of the last lookup stay the same. */
  nextDue: number
  params: string
  readAt: number
  /** In the order of their turns. */
  readonly slots: Set<Slot>
  /** The last claim for these took nothing. */
  readonly missed: Set<Slot>
  /** Paused groups with due jobs. */
  readonly paused: Set<StoredQueue>
}

export type SlotClaimer = Pick<ProbingClaimer, 'claim' | 'nextDue' | 'markQueueDue' | 'rescan'>

const NOW = Number.NEGATIVE_INFINITY
const NEVER = Number.POSITIVE_INFINITY
// Notifications may be lost.
const MAX_AGE_MS = 1_000
const LOCKED_WAIT_MS = 250
const MIN_LOOKUP_SIZE = 20

/**
 * Adds the claims of jobs that have a slot already, in queues whose limits count jobs (ADR 58). They must not wait
 * behind other jobs, or for the limits that stop those. So they have their own index and waits, and every second claim.
 */
export function withSlotClaims(claimer: ProbingClaimer, options: SlotClaimsOptions): SlotClaimer {
  const { clock, space, limits, slots, claimLane } = options
  const { isPaused } = options.queues
  const only = options.served === undefined ? (space.queues[0] ?? null) : null
  const offers = createRescans(clock, options.isListening)
  const fromStart = createScanPositions()
  /** In the order of their turns. */
  const states = new Map<string, QueueState>()
  let known: LimitedQueues['countingJobs'] | undefined
  let hasTurn = true

  function applyChanges(): void {
    if (known === limits.countingJobs) return
    known = limits.countingJobs
    for (const queue of states.keys()) {
      if (known.has(queue)) continue
      states.delete(queue)
      // The other claims have passed over the jobs that had a slot.
      claimer.requestRescan()
    }
    for (const queue of known)
      if (!states.has(queue) && (only === null || queueOf(only) === queue))
        states.set(queue, initialState(queue))
  }

  function roomIn(queue: string): number {
    if (isPaused(queue) || !limits.isCounted(queue)) return 0
    const free = Math.min(slots.free(), slots.freeOfQueue(queue), slots.immediate(queue))
    return Math.min(MAX_LIMITED_CLAIM_SIZE, free)
  }

  function paramsOf({ queue, paused }: QueueState): DueSlotsParams {
    for (const name of paused) if (!isPaused(name)) paused.delete(name)
    const open = SLOTS.filter((slot) => !limits.waits.of(slot).has(queue)).map((slot) => {
      const names = [...paused, ...limits.waits.of(slot).namesIn(queue)]
      return { slot, skipped: Object.fromEntries(names.map((name) => [storedText(name), 1])) }
    })
    const kinds = space.kindSets.flatMap((set) =>
      set.capped && slots.freeOfKind(set.kinds[0] ?? '') <= 0 ? [] : set.kinds,
    )
    return { queue, only, slots: JSON.stringify(open), kinds: toArrayLiteral(kinds) }
  }

  function dueAt(state: QueueState): number {
    if (roomIn(state.queue) <= 0) return NEVER
    return state.params === JSON.stringify(paramsOf(state)) ? state.nextDue : NOW
  }

  const dueBefore = (): number => latestDueTime(clock.now(), options.aheadMs())
  const isDue = (state: QueueState): boolean => dueAt(state) <= dueBefore()

  function expire(maxAgeMs: number): void {
    for (const state of states.values())
      if (clock.elapsed() - state.readAt >= maxAgeMs) state.nextDue = NOW
  }

  async function claimIn(state: QueueState): Promise<Claim | undefined> {
    const params = paramsOf(state)
    // A notification during the lookup lowers it again. After a failure, the parameters do not match.
    state.nextDue = NEVER
    state.params = ''
    const max = Math.max(MIN_LOOKUP_SIZE, roomIn(state.queue))
    const rows = await claimLane.run(dueSlots, { ...params, max, now: instantText(dueBefore()) })
    await claimLane.ready()
    state.params = JSON.stringify(params)
    state.readAt = clock.elapsed()
    state.nextDue = Math.min(state.nextDue, rows[0]?.due_at ?? NEVER)
    for (const { queue } of rows) if (queue !== null && isPaused(queue)) state.paused.add(queue)
    for (const slot of state.slots) {
      const names = rows.flatMap((row) =>
        row.slot === slot && row.queue !== null && !isPaused(row.queue) ? [row.queue] : [],
      )
      if (names.length === 0) {
        state.missed.delete(slot)
        continue
      }
      state.slots.delete(slot)
      state.slots.add(slot)
      return send(state, slot, names)
    }
    return undefined
  }

  async function send(
    { queue, missed }: QueueState,
    slot: Slot,
    names: readonly StoredQueue[],
  ): Promise<Claim | undefined> {
    const limit = roomIn(queue)
    if (limit <= 0) return undefined
    const shares = slots.sharesOf?.(names)
    const freeOfQueue = (name: StoredQueue): number => (shares ? (shares.get(name) ?? 0) : limit)
    const room = { freeOfKind: slots.freeOfKind, freeOfQueue }
    const plan = planClaim(space, { slots: room, positions: fromStart, limit }, names)
    const bounds = { max: limit, idle: limit, dueBefore: dueBefore(), now: clock.now() }
    const waits = limits.waits.of(slot)
    waits.beginClaim()
    const { jobs, reports } = await options.sender.sendLimited(plan, {
      ...bounds,
      queue,
      lookahead: 1,
      slot,
    })
    limits.markRateOnly(queue, jobs, reports)
    waits.record(queue, { reports, jobs: jobs.length })
    if (jobs.length > 0) {
      missed.delete(slot)
      slots.noteClaim(false, queue)
      return { jobs: interleave(jobs.filter(isAdmitted)), hasMore: true, isLimited: true, reports }
    }
    if (reports.length === 0 || reports.some((each) => each.isFull || each.waitMs > 0))
      return undefined
    // The first time, another worker was probably faster. The second time, another session has locked the rows.
    if (missed.has(slot)) for (const name of names) waits.add(name, LOCKED_WAIT_MS)
    missed.add(slot)
    return undefined
  }

  async function claimWithSlot(): Promise<Claim | undefined> {
    await claimer.catchUp()
    applyChanges()
    // With `limits.turns` the claims themselves search, so the loop may never call `rescan`.
    if (limits.turns.size > 0 && offers.untilNext === 0 && (await offer(claimLane))) expire(0)
    expire(MAX_AGE_MS)
    for (const queue of states.keys())
      if (!limits.isCounted(queue) && !limits.waits.has(queue)) {
        await limits.count(queue)
        if (claimer.isSearching) await options.sender.prepareLimited?.(queue, clock.now(), true)
      }
    const state = [...states.values()].find(isDue)
    if (state === undefined) return undefined
    states.delete(state.queue)
    states.set(state.queue, state)
    return claimIn(state)
  }

  function offer(lane = options.scanLane): Promise<boolean> {
    return offers.run(async () => {
      const startedAt = clock.elapsed()
      const [row] = await lane.run(offerSlots, { queues: toArrayLiteral([...limits.countingJobs]) })
      const ids = row?.overtaken ?? null
      const superseded = ids === null ? [] : await lane.run(supersedeJobs, { ids })
      if (options.events !== undefined) emitCancelled(options.events, superseded)
      return { found: (row?.offered ?? 0) > 0, serverMs: clock.elapsed() - startedAt }
    }, true)
  }

  return {
    async claim(announced) {
      const withSlot = hasTurn && limits.countingJobs.size > 0 ? await claimWithSlot() : undefined
      hasTurn = withSlot === undefined
      const claim = withSlot ?? (await claimer.claim(announced))
      applyChanges()
      if (claim.hasMore || states.size === 0) return claim
      return { ...claim, hasMore: [...states.values()].some(isDue) }
    },
    async nextDue() {
      const next = await claimer.nextDue()
      if (states.size === 0) return next
      expire(MAX_AGE_MS)
      const first = Math.min(next ?? NEVER, ...[...states.values()].map(dueAt))
      return first === NEVER ? null : first === NOW ? clock.now() : first
    },
    markQueueDue(queue, due, isLeft) {
      const state = states.size === 0 ? undefined : states.get(queueOf(queue))
      if (state !== undefined) state.nextDue = Math.min(state.nextDue, due)
      claimer.markQueueDue(queue, due, isLeft)
    },
    async rescan() {
      const found = await claimer.rescan()
      const hasOffered = limits.countingJobs.size > 0 && offers.untilNext === 0 && (await offer())
      expire(0)
      return found || hasOffered
    },
  }
}

function initialState(queue: string): QueueState {
  return {
    queue,
    nextDue: NOW,
    params: '',
    readAt: NOW,
    slots: new Set(SLOTS),
    missed: new Set(),
    paused: new Set(),
  }
}
