import type { StoredQueue } from '../../../core/stored-queue.ts'
import { queueOf } from '../../../core/stored-queue.ts'
import { instantText } from '../../../core/time/instant-text.ts'
import type { WritingLane } from '../../../database/connections/large-lane.ts'
import { DatabaseError } from '../../../errors.ts'
import { isOutboxKind } from '../../../outbox/outbox.ts'
import { claimedAtOf } from '../../claimed-row.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { WorkerEnv } from '../../part.ts'
import type { CompletionsWithSuccessors } from '../../settle/batch-settler.ts'
import { isPlain, updatesAt } from '../../settle/settlement.ts'
import type { Settlement } from '../../settle/settlement.ts'
import { isLastChance } from '../capacity/last-chance.ts'
import type { Slots } from '../capacity/slots.ts'
import type { LimitedQueues } from '../limits/limited-queues.ts'
import type { Wakeup } from '../loop/wakeup.ts'
import { positionText } from '../plan/scan-positions.ts'
import type { ScanPosition } from '../plan/scan-positions.ts'
import { claimedRows, defaultParams } from '../send/claim-response.ts'
import type { ClaimDefaults } from '../send/claim-response.ts'
import { latestDueTime } from '../send/claim-sender.ts'
import type { LostClaims } from '../send/lost-claims.ts'
import {
  completeAndHandOver,
  completeAndHandOverGroups,
  completeAndHandOverKeys,
} from './hand-over-statements.ts'
import type { HandOverResponse, OfferParams, Predecessor } from './hand-over-statements.ts'
import { createKeyShares, MAX_CHAIN_MS } from './shares.ts'

/**
 * Some jobs wait only for the job before them: the next message of an outbox key, and the next job of a full group. The
 * statement that completes that job leases them, and they get its slot (ADR 83). If its response is lost, it counts
 * as a lost claim.
 */
export interface HandOver extends CompletionsWithSuccessors {
  /** A handler has ended with this settlement. True: the slot stays taken, for a successor. */
  keepsSlot(run: EndedRun): boolean
  onSlotReleased(row: ClaimedRow): void
  /** Dispatches the successor of a job, or frees the slot that was kept for one. Returns whether there was one. */
  onLeaseEnded(row: ClaimedRow): boolean
  /** Whether this successor starts before the prefetched jobs. */
  goesFirst(row: ClaimedRow): boolean
  /** The queue of each slot that is kept. */
  keptQueues(): readonly StoredQueue[]
  stop(): void
}

interface EndedRun extends Settlement {
  readonly row: ClaimedRow
  readonly isLimited: boolean
  readonly startedAt: number
}

export interface HandOverOptions {
  readonly slots: Slots
  readonly wakeup: Pick<Wakeup, 'slotFreed' | 'wake'>
  readonly lostClaims: LostClaims
  readonly limits: LimitedQueues
  readonly isPaused: (queue: StoredQueue) => boolean
  /** Where a claim would start to look for jobs like this one. */
  readonly scanPositionOf: (row: ClaimedRow) => ScanPosition
  readonly markDue: (queue: StoredQueue, dueAt: number) => void
  readonly dispatch: (rows: readonly ClaimedRow[], isLimited: boolean) => void
}

interface Offer {
  readonly run: EndedRun
  successor?: ClaimedRow
}

// A message that starts sooner after it was sent rarely has a successor, and the usual completion is cheaper.
const MIN_MESSAGE_AGE_MS = 20

export function createHandOver(env: WorkerEnv, options: HandOverOptions): HandOver {
  const { worker, clock, executor, setup } = env
  const { slots, wakeup, lostClaims, limits } = options
  const outboxes = new Set(env.kinds.filter(isOutboxKind).map(({ name }) => name))
  const shares = createKeyShares()
  /** By job id. */
  const offers = new Map<string, Offer>()
  let isStopped = false

  const isMessage = (row: ClaimedRow): boolean => row.dedup_key !== null && outboxes.has(row.kind)

  function isOpen({ kind, queue, isLimited }: EndedRun): boolean {
    return (
      !isStopped &&
      !setup.isPaused &&
      setup.served.has(queue) &&
      !options.isPaused(queue) &&
      isLimited === limits.has(queue) &&
      !limits.isMetered(queueOf(queue)) &&
      !limits.turns.has(queueOf(queue)) &&
      setup.kinds.get(kind)?.batch === undefined &&
      !executor.barrier.isNeeded
    )
  }

  /** Whether the worker could take another job beside this one. Then none waits for its slot. */
  function hasRoom(row: ClaimedRow, mayPrefetch: boolean): boolean {
    const caps = slots.caps.of(row)
    return mayPrefetch
      ? slots.free() > 0 && caps.every((cap) => slots.caps.room(cap) > 0)
      : slots.idle > 0 && caps.every(({ taken, max }) => taken < max)
  }

  function mayPassInKey({ row, startedAt }: EndedRun, now: number): boolean {
    if (row.chainStartedAt === undefined && startedAt - row.created_at < MIN_MESSAGE_AGE_MS)
      return false
    if (isLastChance(row)) return isInTime(row, now) && hasRoom(row, false)
    const usable = Math.min(setup.concurrency, ...slots.caps.of(row).map(({ max }) => max))
    const state = { slots: usable, hasRoom: hasRoom(row, true), now }
    return shares.request(row, state) || (isInTime(row, now) && state.hasRoom)
  }

  function keepsSlot(run: EndedRun): boolean {
    const { row, isLimited } = run
    const isInKey = isMessage(row) && (!isLimited || row.isRateOnly?.() === true)
    const isInGroup = isLimited && row.chainStartedAt !== undefined && !isMessage(row)
    // After a failover, a job may run here twice.
    if (!(isInKey || isInGroup) || !isPlain(run) || !isOpen(run) || offers.has(run.id)) return false
    const now = clock.now()
    const isKept = isInKey ? mayPassInKey(run, now) : isInTime(row, now) && hasRoom(row, false)
    if (isKept) offers.set(run.id, { run })
    return isKept
  }

  function withdraw({ run }: Offer): void {
    offers.delete(run.id)
    shares.release(run.row)
    slots.release(run.kind, run.queue)
    wakeup.slotFreed()
  }

  function offerOf(settlement: Settlement): Offer | undefined {
    const offer = offers.get(settlement.id)
    return offer?.run === settlement ? offer : undefined
  }

  function entryOf({ run: { id, row } }: Offer): readonly [string, OfferParams] {
    if (isMessage(row)) return [id, { has_share: shares.has(row) }]
    const position = options.scanPositionOf(row)
    return [id, { mark_due: positionText(position.due), mark_id: position.id }]
  }

  function statementFor(open: readonly Offer[]): typeof completeAndHandOver {
    if (open.every(({ run }) => !run.isLimited)) return completeAndHandOverKeys
    return open.some(({ run }) => isMessage(run.row))
      ? completeAndHandOver
      : completeAndHandOverGroups
  }

  function assign(response: HandOverResponse | undefined, rows: readonly ClaimedRow[]): void {
    const predecessors: Readonly<Record<string, Predecessor>> = JSON.parse(
      response?.predecessors ?? '{}',
    )
    for (const row of rows) {
      const [id = '', isOutranked = false] = predecessors[row.job_id] ?? []
      const offer = offers.get(id)
      if (offer === undefined) continue
      const before = offer.run.row
      row.chainStartedAt = claimedAtOf(before)
      // It may have to wait for a slot, like a prefetched job.
      if (offer.run.isLimited) row.limitCheck = 'revocable'
      if (before.isRateOnly !== undefined) row.isRateOnly = before.isRateOnly
      row.isOutranked = isOutranked
      offer.successor = row
    }
  }

  async function send(
    batch: readonly Settlement[],
    lane: WritingLane,
    defaults: ClaimDefaults,
  ): Promise<readonly HandOverResponse[]> {
    // Connecting may set the clock.
    await lane.ready()
    const now = clock.now()
    const open = batch.flatMap((each) => offerOf(each) ?? []).filter(({ run }) => isOpen(run))
    const claim = lostClaims.markSent(now)
    try {
      const results = await lane.run(statementFor(open), {
        ...updatesAt(now, batch),
        ...defaultParams(defaults),
        offers: JSON.stringify(Object.fromEntries(open.map(entryOf))),
        worker,
        claim,
        due_before: instantText(latestDueTime(now, executor.aheadMs())),
      })
      assign(results[0], claimedRows(results[0], { defaults, now, claim }))
      // A pause or a first limit that was announced meanwhile applies to the successors too.
      await env.queueSettings.ready(executor.lane('claim'))
      lostClaims.markResolved(now)
      return results
    } catch (error) {
      if (error instanceof DatabaseError && !error.outcomeUnknown) lostClaims.markResolved(now)
      else lostClaims.markLost(now, claim)
      wakeup.wake()
      throw error
    }
  }

  return {
    keepsSlot,
    isOffered: (settlement) => offers.size > 0 && offerOf(settlement) !== undefined,
    complete(batch, lane) {
      const offered = offers.size === 0 ? [] : batch.flatMap((each) => offerOf(each) ?? [])
      const [first] = offered
      if (first === undefined) return undefined
      return send(batch, lane, first.run.row).finally(() => {
        for (const offer of offered) if (offer.successor === undefined) withdraw(offer)
      })
    },
    onSlotReleased: shares.release,
    onLeaseEnded(row) {
      // It lies before the scan position, and the worker may get no notification.
      if (row.isOutranked === true) options.markDue(row.queue, row.due_at)
      const offer = offers.size === 0 ? undefined : offers.get(row.job_id)
      if (offer?.run.row !== row) return false
      if (offer.successor === undefined) {
        withdraw(offer)
        return false
      }
      offers.delete(row.job_id)
      shares.pass(row, offer.successor, clock.now())
      options.dispatch([offer.successor], offer.run.isLimited)
      return true
    },
    goesFirst: (row) => (isMessage(row) ? shares.has(row) : row.chainStartedAt !== undefined),
    keptQueues: () => Array.from(offers.values(), ({ run }) => run.queue),
    stop: () => void (isStopped = true),
  }
}

/** A claim follows after that time, so that other keys, groups and workers get their turn. */
function isInTime(row: ClaimedRow, now: number): boolean {
  return now - claimedAtOf(row) < MAX_CHAIN_MS
}
