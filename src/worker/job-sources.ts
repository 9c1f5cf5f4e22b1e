import { secureRandom } from '../core/id.ts'
import { createBatchClaim } from './batch/batch-claim.ts'
import type { Batches } from './batch/batches.ts'
import type { LostClaims } from './claim/send/lost-claims.ts'
import { createClaimLoop } from './claim/loop/claim-loop.ts'
import type { ClaimLoop, ClaimLoopOptions } from './claim/loop/claim-loop.ts'
import { createClaimer } from './claim/claimer.ts'
import type { Claimer } from './claim/claimer-types.ts'
import { createDirectStarts } from './claim/direct-start.ts'
import type { DirectStarts } from './claim/direct-start.ts'
import { createNextDueReader } from './claim/discovery/named-queues.ts'
import type { NextDueReaderOptions } from './claim/discovery/named-queues.ts'
import { createFairShares } from './claim/capacity/fair-shares.ts'
import type { FairSharesOptions } from './claim/capacity/fair-shares.ts'
import type { Prefetch } from './claim/capacity/prefetch.ts'
import { probeSpaceOf } from './claim/plan/probes.ts'
import { createReplicas } from './claim/loop/replicas.ts'
import type { Replicas } from './claim/loop/replicas.ts'
import { createScanPositions } from './claim/plan/scan-positions.ts'
import type { ScanPosition } from './claim/plan/scan-positions.ts'
import type { ClaimedRow } from './claimed-row.ts'
import { queueOf } from '../core/stored-queue.ts'
import type { StoredQueue } from '../core/stored-queue.ts'
import type { HandledKind } from './handlers.ts'
import { takeTurns } from './claim/claimer-turns.ts'
import type { KindClaimer } from './claim/claimer-turns.ts'
import { hasGroupOption } from './claim/limits/limited-queues.ts'
import type { LimitedQueues } from './claim/limits/limited-queues.ts'
import type { Slots } from './claim/capacity/slots.ts'
import type { Admit } from './claim/send/admission.ts'
import type { WorkerEnv } from './part.ts'

/** The components that supply a worker with jobs. */
export interface JobSources {
  readonly claimLoop: ClaimLoop
  readonly directStarts: DirectStarts
  readonly replicas: Replicas
  /** Whether jobs may be on their way to the worker. */
  readonly isClaiming: boolean
  /** Whether a claim waits for slots or caps that other members of a fleet have. */
  readonly isWaiting: boolean
  /** The queue of each job that has a slot, and is not dispatched yet. */
  undispatched(): readonly StoredQueue[]
  /** To be called when the worker has other queues or blocked kinds, is paused or resumes. Claims start anew. */
  changeQueues(): void
  /** A job may start now, whatever the claim loop believes. */
  markDue(queue: StoredQueue, dueAt: number): void
  /** Where the next claim would start to look for jobs like this one. Not for batch handlers. */
  scanPositionOf(row: ClaimedRow): ScanPosition
}

export interface JobSourcesOptions extends Pick<
  ClaimLoopOptions,
  'wakeup' | 'isBehind' | 'dispatch' | 'reservation'
> {
  readonly prefetch: Prefetch
  readonly slots: Slots
  readonly share: FairSharesOptions['share']
  readonly batchesByKind: ReadonlyMap<string, Batches>
  readonly limits: LimitedQueues
  /** Whether no job of a queue or group may start. */
  readonly isPaused: (queue: StoredQueue) => boolean
  /** Whether no job of a kind may be claimed. */
  readonly isBlocked: (kind: string) => boolean
  readonly lostClaims: LostClaims
  readonly admit: Admit
  readonly onPolled: NextDueReaderOptions['onPolled']
}

export function createJobSources(env: WorkerEnv, options: JobSourcesOptions): JobSources {
  const { worker, executor, clock, setup, queueSettings, isListening, warn } = env
  const { prefetch, slots, wakeup, lostClaims, limits, isPaused } = options
  const { pollMs } = setup
  const maintenanceLane = executor.lane('maintenance')
  const claimLane = executor.lane('claim')
  const lanes = { claimLane, scanLane: maintenanceLane, isListening }
  const replicas = createReplicas({
    ...env,
    lane: maintenanceLane,
    random: secureRandom,
    onFailure: warn('notifications could not be divided among the workers'),
  })
  const nextDueReader = createNextDueReader({
    ...env,
    lane: claimLane,
    kinds: [...setup.kinds.keys()],
    onPolled: options.onPolled,
  })

  const fairShares = createFairShares({ ...options, clock, concurrency: () => setup.concurrency })

  /** Of the claimer for all kinds without a batch handler. */
  let singles = { space: probeSpaceOf(setup, []), positions: createScanPositions() }

  function claimerFor(kinds: readonly HandledKind[], batches?: Batches): KindClaimer {
    const kindSlots = batches?.slots ?? slots
    const space = probeSpaceOf(setup, kinds)
    const positions = createScanPositions()
    if (batches === undefined) singles = { space, positions }
    const kindClaimer = createClaimer({
      worker,
      clock,
      aheadMs: executor.aheadMs,
      space,
      served: setup.served,
      hasGroups: kinds.some(({ kind, batch }) => hasGroupOption(kind) || batch?.perGroup === true),
      limits,
      slots: kindSlots,
      fairShares,
      positions,
      lostClaims,
      admit: options.admit,
      events: executor.events,
      ratio: setup.ratio,
      queues: { isPaused, ready: queueSettings.ready },
      nextDueReader,
      warnOnce: env.warnOnce,
      ...lanes,
    })
    const member = { claimer: kindClaimer, slots: kindSlots }
    if (batches === undefined) return member
    const onFailure = warn('the crashes of jobs could not be read, so their batches are smaller')
    return {
      ...member,
      claim: createBatchClaim({ ...member, batches, lane: claimLane, onFailure }),
    }
  }

  let members: readonly KindClaimer[] = []
  function free(): number {
    if (options.batchesByKind.size === 0) return fairShares.isFull() ? 0 : slots.free()
    // A forming batch has its slot already.
    const isFull =
      fairShares.isFull() && !options.batchesByKind.values().some(({ isForming }) => isForming)
    return isFull ? 0 : Math.max(...members.map((member) => member.slots.free()))
  }
  const serves = (queue: StoredQueue): boolean => !setup.isPaused && setup.served.has(queue)

  function createClaimers(): Claimer {
    const kinds = [...setup.kinds.values()].filter(({ kind }) => !options.isBlocked(kind.name))
    const single = kinds.filter(({ batch }) => batch === undefined)
    const batched = kinds.filter(({ batch }) => batch !== undefined)
    fairShares.claimers.clear()
    members = [
      ...(single.length === 0 ? [] : [claimerFor(single)]),
      ...batched.map((handled) =>
        claimerFor([handled], options.batchesByKind.get(handled.kind.name)),
      ),
    ]
    return takeTurns(members, { clock, waits: limits.waits, random: secureRandom })
  }

  let claimer = createClaimers()
  const claimLoop = createClaimLoop({
    clock,
    slots: { caps: slots.caps, take: slots.take, free: () => (setup.isPaused ? 0 : free()) },
    wakeup,
    reservation: options.reservation,
    serves,
    replicas,
    get claimer() {
      return claimer
    },
    onClaimed: prefetch.onClaimed,
    onDuration: prefetch.onClaimDuration,
    pollMs: () => (isListening() && !lostClaims.isSearching ? pollMs : setup.fallbackPollMs),
    isBehind: options.isBehind,
    dispatch: options.dispatch,
    onFailure: warn('jobs could not be claimed'),
  })
  const directStarts = createDirectStarts({
    worker,
    serves,
    handles: (kind) =>
      setup.kinds.has(kind) &&
      setup.kinds.get(kind)?.batch === undefined &&
      !options.isBlocked(kind),
    isRestricted: (queue) => isPaused(queue) || limits.has(queue),
    isBehind: options.isBehind,
    slots,
    wakeup,
    lostClaims,
    dispatch(rows) {
      prefetch.onClaimed(rows)
      options.dispatch(rows, false)
    },
    onDeclined: (queue) => claimer.markQueueDue(queue, clock.now()),
  })
  return {
    claimLoop,
    directStarts,
    replicas,
    get isClaiming() {
      return claimLoop.isClaiming || claimLoop.undispatched.length + directStarts.inFlight.size > 0
    },
    get isWaiting() {
      return options.reservation?.isWaiting === true
    },
    undispatched: () => [
      ...claimLoop.undispatched.map(({ queue }) => queue),
      ...[...directStarts.inFlight].map(({ stamp }) => stamp.queue),
    ],
    changeQueues() {
      replicas.leave()
      limits.changeQueues()
      claimer = createClaimers()
      wakeup.wake()
    },
    scanPositionOf({ kind, queue, priority: level }) {
      const kindSet = singles.space.kindSets.findIndex(({ kinds }) => kinds.includes(kind))
      return singles.positions.of({ queue, level, kindSet })
    },
    markDue(queue, dueAt) {
      limits.waits.clear(queueOf(queue))
      claimer.markQueueDue(queue, dueAt)
      wakeup.wake()
    },
  }
}
