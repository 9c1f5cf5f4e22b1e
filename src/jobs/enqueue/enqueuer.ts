import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { createPendingWork } from '../../core/async/pending-work.ts'
import { createWarn } from '../../core/warn.ts'
import { createBatcher } from '../../database/connections/batcher.ts'
import type { Batcher } from '../../database/connections/batcher.ts'
import type { Executor, Runner } from '../../database/connections/executor.ts'
import { createLanePool } from '../../database/connections/lane-pool.ts'
import { LARGE_RECORD_LENGTH, createLargeLane } from '../../database/connections/large-lane.ts'
import type { WritingLane } from '../../database/connections/large-lane.ts'
import {
  forever,
  isLockTimeout,
  retryUntil,
  withRetries,
} from '../../database/connections/with-retries.ts'
import type { DatabaseError } from '../../errors.ts'
import type { NewJob } from './new-job.ts'
import { createBulkEnqueue } from './bulk-enqueue.ts'
import { enqueuedJobs } from './enqueue-statements.ts'
import { findIdClashes, keptCallOf, refuseIdClashes } from './id-clashes.ts'
import type { KeptCall } from './id-clashes.ts'
import { bytesOf, insertFor, resultsOf, transientForKeyed } from './insert.ts'
import type { EnqueueResult } from '../job.ts'
import { isKeyed } from '../dedup/keyed-job.ts'
import { enqueueKeyed } from '../dedup/keyed-enqueue.ts'
import { enqueueInTransaction } from '../dedup/in-transaction.ts'
import type { KeyedContext } from '../dedup/keyed-context.ts'
import type { KeyedAttempt } from '../dedup/keyed-bulk.ts'
import { createKeyedBatches } from '../dedup/keyed-batches.ts'
import { insertStarting, createStarters } from './direct-start.ts'
import type { OfferDirectStart, Starters } from './direct-start.ts'
import { withEnqueueEvents } from './enqueue-events.ts'
import type { JobWriter } from './enqueue-events.ts'

/**
 * Writes new jobs. Calls that arrive while an insert is running are batched into the next one. If the
 * connection is lost before the response, the client checks whether the insert took effect before it
 * retries, so no job is created twice. Jobs with a dedup key have separate batches, because each may
 * have to merge with another. In the caller's transaction nothing is batched or retried.
 */
export interface Enqueuer extends JobWriter {
  /** The workers that can start a new job at once. */
  readonly starters: Starters
  /** Resolves when all calls so far have their results. */
  idle(): Promise<void>
}

export interface EnqueuerOptions extends Pick<KeyedContext, 'queues'> {
  readonly executor: Executor
  readonly maxPayload: number
  readonly hintUntil: () => string
}

const OFFER_NONE: OfferDirectStart = () => null

interface FlushOptions {
  /** Offers the jobs to workers that can start them at once. Default: to none. */
  readonly offer?: OfferDirectStart | undefined
  /** Which errors are retried. Default: transient ones. */
  readonly isTransient?: ((error: DatabaseError) => boolean) | undefined
}

// A job that waits for a lock is retried on another connection, so that the others of its batch need not wait.
const BY_ID: FlushOptions = { isTransient: (error) => error.retryable && !isLockTimeout(error) }

export function createEnqueuer(options: EnqueuerOptions): Enqueuer {
  const { executor, hintUntil } = options
  const { clock } = executor
  const warn = createWarn(executor)
  // For jobs that wait for a transaction of the application, which holds their key or id.
  const pool = createLanePool(executor, 'enqueue keyed')
  const keyedBatches = createKeyedBatches({ executor, pool, contextFor })
  const bulk = createBulkEnqueue({
    ...options,
    plain: (jobs, lane) => flush(jobs, lane),
    keyed: (runner, jobs, attemptInfo) => enqueueKeyed(jobs, runner, contextFor(attemptInfo)),
  })
  const starters = createStarters()
  const batches = batchesOn(executor.lane('enqueue'), { offer: starters.offer })
  const largeBatches = batchesOn(createLargeLane(executor, 'enqueue'), { offer: starters.offer })
  const byIdBatches = batchesOn(executor.lane('enqueue by id'), BY_ID)
  const idClashes = createBatcher<KeptCall, Error | undefined>({
    flush: (calls) => withRetries({ clock }, () => findIdClashes(executor.lane('enqueue'), calls)),
    bytes: ({ id }) => id.length,
  })
  const lastOfId = new Map<string, Promise<void>>()
  const pending = createPendingWork()

  function batchesOn(
    lane: WritingLane,
    flushOptions: FlushOptions,
  ): Batcher<NewJob, EnqueueResult> {
    return createBatcher({ flush: (jobs) => flush(jobs, lane, flushOptions), bytes: bytesOf })
  }

  async function flush(
    jobs: readonly NewJob[],
    lane: WritingLane,
    { offer = OFFER_NONE, isTransient }: FlushOptions = {},
  ): Promise<readonly EnqueueResult[]> {
    const until = retryUntil(clock)
    await withRetries({ clock, until }, () => lane.ready())
    let now = clock.now()
    let requestedAt = instantText(now)
    const triedAt = [requestedAt]
    let isRetry = false
    let startingInsert = insertStarting(jobs, offer, now)
    const inserted = new Set<string>()
    let areAllNew = false
    let remaining = jobs

    function record(ids: Iterable<string>): void {
      for (const id of ids) inserted.add(id)
      remaining = remaining.filter((job) => !inserted.has(job.id))
    }

    async function lookUp(): Promise<void> {
      const ids = toPlainArrayLiteral(remaining.map((job) => job.id))
      for (const time of triedAt) {
        const found = await lane.run(enqueuedJobs, { ids, asked_at: time })
        record(found.map(({ id }) => id))
      }
    }

    /**
     * Reads the clock again if a new connection has set the clock back: with the old time the jobs
     * would start late.
     */
    async function refreshTime(): Promise<void> {
      await lane.ready()
      if (clock.now() >= now) return
      now = clock.now()
      requestedAt = instantText(now)
      triedAt.push(requestedAt)
    }

    await withRetries({ clock, until, isTransient }, async (isUncertain) => {
      if (isUncertain) await lookUp()
      if (remaining.length === 0) return
      if (isRetry) await refreshTime()
      isRetry = true
      const insert = startingInsert ?? insertFor(remaining, isUncertain)
      startingInsert = undefined
      const written = await insert(lane, { hint_until: hintUntil(), now: requestedAt })
      // An insert returns `all` only if no earlier attempt can have written anything, so `inserted` is empty.
      areAllNew = written === 'all'
      if (written === 'all') remaining = []
      else record(written)
      // An earlier attempt may have committed after the first lookup. This insert waited for it, so
      // now it is there.
      if (isUncertain && remaining.length > 0) await lookUp()
    })
    return resultsOf(jobs, areAllNew ? 'all' : inserted)
  }

  async function enqueueWithId(job: NewJob): Promise<EnqueueResult> {
    const result = await (isKeyed(job) ? keyedBatches.add(job) : insertById(job))
    const kept = keptCallOf(job, result)
    const clash = kept && (await idClashes.add(kept))
    if (clash !== undefined) throw clash
    return result
  }

  async function insertById(job: NewJob): Promise<EnqueueResult> {
    const isTransient = transientForKeyed(clock)
    try {
      return await byIdBatches.add(job)
    } catch (error) {
      if (!isLockTimeout(error)) throw error
    }
    const [result] = await serializeById(job.id, () =>
      withRetries({ clock, until: forever, isTransient }, () =>
        pool.run((lane) => flush([job], lane, BY_ID)),
      ),
    )
    if (result === undefined) throw new Error(`no result for the new job ${job.id}`)
    return result
  }

  /** Calls with the same id are serialized, so that the first one wins. */
  function serializeById<T>(id: string, work: () => Promise<T>): Promise<T> {
    const result = (lastOfId.get(id) ?? Promise.resolve()).then(work)
    const forget = (): void => void (lastOfId.get(id) === done && lastOfId.delete(id))
    const done: Promise<void> = result.then(forget, forget)
    lastOfId.set(id, done)
    return result
  }

  function contextFor(attemptInfo: KeyedAttempt): KeyedContext {
    const { maxPayload, queues } = options
    return { maxPayload, queues, now: clock.now, hintUntil, warn, ...attemptInfo }
  }

  async function writeOn(runner: Runner, job: NewJob): Promise<EnqueueResult> {
    const requestedAt = instantText(clock.now())
    if (isKeyed(job)) {
      const context = contextFor({ requestedAt, isUncertain: false })
      return enqueueInTransaction(job, runner, context)
    }
    const insert = insertFor([job], false, executor.relay.needsLease())
    const inserted = await insert(runner, { hint_until: hintUntil(), now: requestedAt })
    const isNew = inserted === 'all' || inserted.has(job.id)
    return { id: job.id, outcome: isNew ? 'inserted' : 'kept', asked: job.id }
  }

  const writer: JobWriter = {
    enqueue(job) {
      if (job.hasCustomId) return pending.track(enqueueWithId(job))
      if (isKeyed(job)) return pending.track(keyedBatches.add(job))
      return (job.payload.length > LARGE_RECORD_LENGTH ? largeBatches : batches).add(job)
    },
    enqueueMany: (chunks) => pending.track(bulk.own(chunks)),
    async enqueueOn(runner, job) {
      const result = await writeOn(runner, job)
      const kept = keptCallOf(job, result)
      if (kept !== undefined) await refuseIdClashes(runner, [kept])
      return result
    },
    enqueueManyOn: bulk.on,
  }
  return {
    ...withEnqueueEvents(writer, executor.events),
    starters,
    async idle() {
      const writing = [batches.idle(), largeBatches.idle(), byIdBatches.idle(), pending.idle()]
      await Promise.allSettled(writing)
    },
  }
}
