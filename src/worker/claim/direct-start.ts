import { setImmediate } from 'node:timers'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import type { OfferDirectStart, DirectStart } from '../../jobs/enqueue/direct-start.ts'
import { NO_CLAIM } from './send/claim-statements.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import type { Slots } from './capacity/slots.ts'
import type { Wakeup } from './loop/wakeup.ts'
import type { LostClaims } from './send/lost-claims.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'

/**
 * Starts new jobs without a claim. While the worker is idle, it offers a free slot to the client that
 * enqueues a job in the same process. The client then writes the job with a lease of this worker, and the
 * worker runs it after the commit.
 *
 * If the response to that statement is lost, the worker treats it like a lost claim: it searches
 * for the lease, and returns the job to its queue.
 */
export interface DirectStarts {
  readonly offer: OfferDirectStart
  /** Offers no more slots. Jobs that are being written now are returned to their queues. */
  stop(): void
  /** Resolves when no job is being written. */
  idle(): Promise<void>
  /** The jobs that have a slot, and are being written. */
  readonly inFlight: ReadonlySet<NewJob>
}

export interface DirectStartsOptions {
  readonly worker: string
  readonly serves: (queue: StoredQueue) => boolean
  readonly handles: (kind: string) => boolean
  /** Whether only a claim may start its jobs: it is paused or limited. */
  readonly isRestricted: (queue: StoredQueue) => boolean
  /** Whether too many outcomes wait to be written. */
  readonly isBehind: () => boolean
  readonly wakeup: Wakeup
  readonly slots: Slots
  readonly lostClaims: Pick<LostClaims, 'markSent' | 'markResolved' | 'markLost'>
  readonly dispatch: (rows: readonly ClaimedRow[]) => void
  /** A new job found no free slot: the claim loop will find it in this queue. */
  readonly onDeclined: (queue: StoredQueue) => void
}

export function createDirectStarts(options: DirectStartsOptions): DirectStarts {
  const { worker, slots, wakeup, lostClaims } = options
  let isStopped = false
  const inFlight = new Set<NewJob>()
  let whenIdle: (() => void) | undefined

  function offer(job: NewJob): DirectStart | null {
    if (!mayStart(job)) return null
    const { kind } = job
    const { queue } = job.stamp
    slots.take(kind, queue)
    inFlight.add(job)
    let sentAt = 0

    function start(): void {
      const rows = [rowOf(job, sentAt)]
      // Before the dispatch, from which on the job counts as a run.
      inFlight.delete(job)
      options.dispatch(rows)
      lostClaims.markResolved(sentAt)
      close()
    }

    return {
      worker,
      sent(instant) {
        sentAt = instant
        lostClaims.markSent(instant)
      },
      // In a later turn of the event loop, so that `enqueue` returns before the job starts.
      committed: () => void setImmediate(start),
      failed(isUncertain) {
        inFlight.delete(job)
        slots.release(kind, queue)
        if (isUncertain) lostClaims.markLost(sentAt, job.id)
        else lostClaims.markResolved(sentAt)
        if (isUncertain) wakeup.wake()
        else wakeup.slotFreed()
        close()
      },
    }
  }

  function mayStart({ kind, stamp }: NewJob): boolean {
    const { queue } = stamp
    const isOurs =
      !isStopped &&
      // Otherwise the new job could start before one that is already waiting.
      wakeup.isIdle &&
      !options.isBehind() &&
      options.handles(kind) &&
      options.serves(queue) &&
      !options.isRestricted(queue)
    if (!isOurs) return false
    if (slots.idle === 0) {
      options.onDeclined(queue)
      // Later jobs must not start before this one.
      wakeup.markActive()
      wakeup.watchIfFull(slots.idle)
    }
    const isWithinCaps = slots.caps.of({ kind, queue }).every(({ taken, max }) => taken < max)
    // The end of a run then wakes the claim loop.
    if (!isWithinCaps) slots.caps.watchFull()
    return slots.idle > 0 && isWithinCaps
  }

  function close(): void {
    if (inFlight.size === 0) whenIdle?.()
  }

  return {
    offer,
    inFlight,
    stop() {
      isStopped = true
    },
    idle: () =>
      new Promise((resolve) => {
        whenIdle = resolve
        if (inFlight.size === 0) resolve()
      }),
  }
}

/** The job as a claim would return it. */
export function rowOf(job: NewJob, startedAt: number): ClaimedRow {
  const { stamp } = job
  return {
    job_id: job.id,
    run: 1,
    claim: NO_CLAIM,
    kind: job.kind,
    queue: stamp.queue,
    priority: stamp.priority,
    failures: 0,
    due_at: startedAt,
    created_at: startedAt,
    dedup_key: job.keyed?.key ?? null,
    lease_ms: stamp.leaseMs,
    lease_ends_at: startedAt + stamp.leaseMs,
    payload: job.payload,
    options: stamp.policyText,
    carry: null,
  }
}
