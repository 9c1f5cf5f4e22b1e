import { queueOf, storedText } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import type { Clock } from '../../core/time/clock.ts'
import { MAX_CLAIM_SIZE } from '../claim/plan/probes.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import { isLastChance } from '../claim/capacity/last-chance.ts'
import type { Share } from '../claim/capacity/quota.ts'
import type { SharedSlots } from '../claim/capacity/shared-slots.ts'
import type { ClaimSlots, Slots } from '../claim/capacity/slots.ts'
import type { ActiveRun } from '../run/execution/active-run.ts'
import { hasTimeLeft } from '../run/dispatch/waiting-runs.ts'
import { createBatchCall } from './batch-call.ts'
import { sizeAfter } from './batch-handler.ts'
import type { BatchSettings } from './batch-handler.ts'
import { createFormingJobs } from './forming-jobs.ts'
import type { FormingJobs } from './forming-jobs.ts'
import { MAX_LIMITED_CLAIM_SIZE } from '../claim/limits/limited-claims.ts'

/**
 * The batches of one kind. A batch takes one slot from its first job on, and its jobs take none. It is `forming` until it
 * is full, cannot grow or its time is over, then `ready`, and its runs start together.
 *
 * A crash counts for every job that the worker holds, so smaller batches alone do not protect healthy jobs. A job that has
 * crashed, and would be dead after one more crash, is a `suspect`. It starts when the worker holds no other suspect of its
 * kind, and the kind is not claimed until its outcome is written.
 */
export interface Batches extends Pick<FormingJobs, 'noteLimits' | 'fillsLimit'> {
  /** Takes the jobs of a claim. */
  add(runs: readonly ActiveRun[]): void
  readonly hasReady: boolean
  readonly isForming: boolean
  /** The runs of the next batch. The caller starts them. */
  next(now: number): readonly ActiveRun[]
  /** A run that has started has ended. */
  ended(run: ActiveRun): void
  /** The outcome of a job is written, or the job is back in its queue. */
  leaseEnded(row: ClaimedRow): void
  /** Removes a run that has not started. */
  drop(run: ActiveRun, isLost: boolean): void
  putBack(matches: (run: ActiveRun) => boolean): void
  /** No batch waits for more jobs. */
  startForming(): void
  /** Whether a batch waits for the jobs of any group. */
  readonly waitsForGroups: boolean
  /** How many more runs than batches are running. */
  readonly extraRuns: number
  /** The slots of the worker, counted in jobs of this kind. */
  readonly slots: ClaimSlots
}

export interface BatchesOptions {
  readonly clock: Clock
  readonly settings: BatchSettings
  readonly slots: Slots
  readonly sharedSlots: SharedSlots | undefined
  /** In a fleet: the member's share of the handler's `concurrency`. */
  readonly share: Share | undefined
  /** For `drain` of the testing kit, whose clock stands still: no batch waits for jobs, and none is put back. */
  readonly isStepped: boolean
  readonly isLimited: (queue: StoredQueue) => boolean
  readonly onReady: () => void
  /** There is room for another batch. */
  readonly onClosed: () => void
  /** As for `WaitingRuns`. */
  readonly onDropped: (run: ActiveRun, isLost: boolean) => void
}

interface OpenBatch {
  readonly key: string
  /** That of its first job. The batch counts for the share of this queue and group. */
  readonly queue: StoredQueue
  readonly maxSize: number
  readonly runs: Set<ActiveRun>
  startedAt?: number
  cancelTimer?: () => void
}

// Jobs that have failed need more slots than their claim expected. Other workers may have some.
const MAX_SLOT_WAIT_MS = 2_000

export function createBatches(options: BatchesOptions): Batches {
  const { clock, settings, slots, sharedSlots, share, isStepped } = options
  const withinFleet = (cap: Share | undefined, units: number): number =>
    sharedSlots?.reservation.roomIn(cap, units) ?? units
  const { size, perGroup } = settings
  const { loads } = slots
  const withinMs = isStepped ? 0 : settings.withinMs
  const concurrency = settings.concurrency ?? Number.POSITIVE_INFINITY
  const forming = new Map<string, OpenBatch>()
  const ready = new Set<OpenBatch>()
  const running = new Set<OpenBatch>()
  const batchOf = new Map<ActiveRun, OpenBatch>()
  const formingJobs = createFormingJobs(slots.caps)
  const suspects = new Set<ClaimedRow>()
  let runningRuns = 0
  let lastFree = 0
  // The last claim needed more batches than there were slots.
  let lacksSlot = false
  // That of the job claimed last. During an outage all waiting jobs have failed equally often.
  let expectedSize = size
  let expectsSuspect = false

  const batchKey = (queue: StoredQueue, maxSize: number): string =>
    perGroup ? `${maxSize} ${storedText(queue)}` : String(maxSize)

  const roomIn = (batch: OpenBatch): number => batch.maxSize - batch.runs.size

  /** How many more batches may be opened. */
  const freeSlots = (): number =>
    withinFleet(
      share,
      Math.max(
        0,
        Math.min(slots.immediate(), concurrency - forming.size - ready.size - running.size),
      ),
    )

  function add(runs: readonly ActiveRun[]): void {
    slots.park(runs.length)
    lacksSlot = false
    for (const run of runs) addRun(run)
    slots.noteClaim(false)
    // A forming batch has no room for jobs with another number of failures. If it stayed open, claims would never end.
    if (withinMs === 0 || lacksSlot) for (const batch of forming.values()) close(batch)
    else closeBlocked(new Set(runs.map(({ queue }) => queue)))
  }

  /** Closes the batches that fill a limit of these queues or groups. */
  function closeBlocked(names: Iterable<StoredQueue>): void {
    const limiting = [...names].flatMap((name) =>
      perGroup ? [name, queueOf(name)] : [queueOf(name)],
    )
    const filled = new Set(limiting.filter(formingJobs.fillsLimit))
    if (filled.size === 0) return
    const isBlocked = ({ queue }: ActiveRun): boolean =>
      filled.has(queue) || filled.has(queueOf(queue))
    for (const batch of forming.values()) if ([...batch.runs].some(isBlocked)) close(batch)
  }

  function addRun(run: ActiveRun): void {
    const { failures, crashes = 0 } = run.row
    const crashLimit = run.policy.crashes ?? 1
    expectedSize = Math.min(
      sizeAfter(failures, size, run.policy.failures),
      sizeAfter(crashes, size, crashLimit),
    )
    expectsSuspect = !isStepped && crashes > 0 && crashes + 1 >= crashLimit
    if (expectsSuspect) suspects.add(run.row)
    if (expectsSuspect && suspects.size > 1) return release(run, false)
    const key = batchKey(run.queue, expectedSize)
    const known = forming.get(key)
    if (known === undefined && !isStepped && freeSlots() === 0) {
      lacksSlot = true
      // A job that one crash would end must not wait for a slot.
      if (isLastChance(run.row)) return release(run, false)
    }
    const batch = known ?? open(key, expectedSize, run)
    run.isWaiting = true
    batch.runs.add(run)
    batchOf.set(run, batch)
    formingJobs.count(run.queue, 1)
    if (roomIn(batch) === 0) close(batch)
  }

  function open(key: string, maxSize: number, { row, queue }: ActiveRun): OpenBatch {
    const batch: OpenBatch = { key, queue, maxSize, runs: new Set() }
    forming.set(key, batch)
    share?.count(1)
    loads.ofGroup(queue).count(1)
    slots.park(-1)
    if (withinMs === 0) return batch
    const start = (): void => startEarly(batch)
    const cancel = clock.after(withinMs, start)
    sharedSlots?.forming.set(batch, {
      slots: sharedSlots.share,
      blocksCap: () =>
        (share?.isContended === true || sharedSlots.ofQueue(queue)?.isContended === true) &&
        clock.now() >= row.due_at + withinMs,
      start,
    })
    batch.cancelTimer = () => {
      cancel()
      sharedSlots?.forming.delete(batch)
    }
    return batch
  }

  /** It takes no more jobs. */
  function close(batch: OpenBatch): void {
    forming.delete(batch.key)
    for (const { queue } of batch.runs) formingJobs.count(queue, -1)
    ready.add(batch)
    batch.cancelTimer?.()
    if (isStepped) return
    batch.cancelTimer = clock.after(MAX_SLOT_WAIT_MS, () => {
      for (const run of batch.runs) drop(run, false)
    })
  }

  function startEarly(batch: OpenBatch): void {
    close(batch)
    options.onReady()
  }

  function startForming(): void {
    for (const batch of forming.values()) startEarly(batch)
  }

  function remove(run: ActiveRun): void {
    const batch = batchOf.get(run)
    if (batch === undefined) return
    batchOf.delete(run)
    batch.runs.delete(run)
    if (forming.get(batch.key) === batch) formingJobs.count(run.queue, -1)
    if (batch.runs.size > 0) return
    batch.cancelTimer?.()
    if (!ready.delete(batch) && !running.delete(batch)) forming.delete(batch.key)
    slots.park(1)
    share?.count(-1)
    if (batch.startedAt !== undefined) {
      const now = clock.now()
      loads.ofGroup(batch.queue).ended(now, now - batch.startedAt)
    }
    loads.ofGroup(batch.queue).count(-1)
    options.onClosed()
  }

  function drop(run: ActiveRun, isLost: boolean): void {
    if (!run.isWaiting) return
    run.isWaiting = false
    remove(run)
    release(run, isLost)
  }

  function release(run: ActiveRun, isLost: boolean): void {
    // The worker releases one slot for every job.
    slots.park(-1)
    options.onDropped(run, isLost)
    if (isLost) leaseEnded(run.row)
  }

  function leaseEnded(row: ClaimedRow): void {
    if (!suspects.delete(row)) return
    if (suspects.size === 1) options.onReady()
    if (suspects.size === 0) options.onClosed()
  }

  function next(now: number): readonly ActiveRun[] {
    const [batch] = ready
    if (batch === undefined) return []
    for (const run of batch.runs)
      if (!hasTimeLeft(run.leaseEndsAt - now, run.leaseMs)) drop(run, false)
    if (!ready.delete(batch)) return []
    batch.cancelTimer?.()
    running.add(batch)
    batch.startedAt = now
    loads.ofGroup(batch.queue).started(now)
    const runs = [...batch.runs]
    const call = createBatchCall(runs)
    for (const run of runs) {
      run.isWaiting = false
      run.batchCall = call
    }
    runningRuns += runs.length
    return runs
  }

  function free(): number {
    lastFree = suspects.size > 0 ? 0 : Math.min(room(), expectsSuspect ? 1 : MAX_CLAIM_SIZE)
    return lastFree
  }

  function room(): number {
    // While the other kinds have no room the claim loop must sleep, so that the end of their runs wakes it.
    const isFull = slots.free() === 0
    // A claim of the maximum size would end amid a batch.
    const maxBatches = isFull ? 0 : Math.floor(MAX_CLAIM_SIZE / expectedSize)
    return [...forming.values()].reduce(
      (sum, batch) => sum + roomIn(batch),
      Math.min(freeSlots(), maxBatches) * expectedSize,
    )
  }

  function jobsIn(name: StoredQueue, batches: number): number {
    const takes = ({ queue }: OpenBatch): boolean =>
      !perGroup || queue === name || queueOf(queue) === name
    const open = [...forming.values()].filter(takes)
    return open.reduce((sum, batch) => sum + roomIn(batch), batches * expectedSize)
  }

  function sharesOf(
    names: readonly StoredQueue[],
    max = MAX_CLAIM_SIZE,
  ): ReadonlyMap<StoredQueue, number> {
    const shares = new Map<StoredQueue, number>()
    // The groups of a limited queue take turns within its small claim. More groups would get half-empty batches.
    const maxJobs = names.some(options.isLimited) ? MAX_LIMITED_CLAIM_SIZE : MAX_CLAIM_SIZE
    let left = Math.min(max, freeSlots(), Math.max(1, Math.floor(maxJobs / expectedSize)))
    for (const name of names) {
      const batch = forming.get(batchKey(name, expectedSize))
      if (batch !== undefined) shares.set(name, roomIn(batch))
      else if (left > 0) {
        shares.set(name, expectedSize)
        left -= 1
      }
    }
    // Other groups have due jobs and no slot, so no batch may keep its slot idle.
    if (names.length > 0 && shares.size === 0) startForming()
    return shares
  }

  return {
    add,
    get hasReady() {
      return ready.size > 0 && running.size < (share?.held ?? concurrency) && suspects.size <= 1
    },
    get isForming() {
      return forming.size > 0
    },
    next,
    startForming,
    waitsForGroups: !perGroup && withinMs > 0,
    noteLimits: formingJobs.noteLimits,
    fillsLimit: formingJobs.fillsLimit,
    leaseEnded,
    ended(run) {
      runningRuns -= 1
      slots.park(-1)
      run.batchCall?.leave(run)
      remove(run)
    },
    drop,
    putBack(matches) {
      if (isStepped) return
      for (const run of batchOf.keys()) if (matches(run)) drop(run, false)
    },
    get extraRuns() {
      return runningRuns - running.size
    },
    slots: {
      isForBatches: true,
      caps: slots.caps,
      free,
      immediate: () => lastFree,
      get idle() {
        return free()
      },
      freeOfKind: () => lastFree,
      freeOfQueue(queue) {
        const cap = slots.caps.ofQueue(queue)
        if (cap === undefined) return lastFree
        const jobs = Math.min(lastFree, Math.max(0, cap.max - cap.taken))
        return withinFleet(sharedSlots?.ofQueue(queue), jobs)
      },
      noteClaim: () => undefined,
      jobsIn,
      sharesOf: perGroup ? sharesOf : undefined,
    },
  }
}
