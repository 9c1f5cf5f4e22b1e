import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { collect, iterateUntilAborted } from '../../core/async/iterable.ts'
import type { Executor, Lane, Runner } from '../../database/connections/executor.ts'
import {
  createDedicatedLanes,
  createLeastBusyLane,
} from '../../database/connections/least-busy-lane.ts'
import { createLanePool } from '../../database/connections/lane-pool.ts'
import { allowIdling } from '../../database/connections/lock-timeout.ts'
import { forever, withRetries } from '../../database/connections/with-retries.ts'
import { writeInSavepoint } from '../../database/connections/bulk-source.ts'
import type { BulkSource } from '../../database/connections/bulk-source.ts'
import { DatabaseError } from '../../errors.ts'
import { mergedRequests } from '../dedup/dedup-statements.ts'
import { isKeyed } from '../dedup/keyed-job.ts'
import { createKeyedBulk } from '../dedup/keyed-bulk.ts'
import type { KeyedBulkOptions, KeyedAttempt, IndexedJob } from '../dedup/keyed-bulk.ts'
import type { EnqueueResult } from '../job.ts'
import { batchesOf, prepend, readAhead, readFully } from './bulk-input.ts'
import type { Batch, Batches, NewJobChunks } from './bulk-input.ts'
import { enqueuedJobs } from './enqueue-statements.ts'
import { keptCallOf, refuseIdClashes } from './id-clashes.ts'
import { insertFor, resultsOf, transientForKeyed } from './insert.ts'
import type { Insert } from './insert.ts'
import type { NewJob } from './new-job.ts'

/**
 * Writes any number of jobs, all or none, in as many statements as they need. Jobs without a dedup
 * key are written while the inputs are read. Jobs with a key are written at the end, because keys
 * must be locked in one order.
 *
 * If the connection is lost, a call that fits one statement is retried. A longer call fails: its
 * inputs were read once, and cannot be read again.
 */
export interface BulkEnqueue {
  /** In the client's own transaction. */
  own(chunks: NewJobChunks): Promise<readonly EnqueueResult[]>
  /** In the caller's transaction. */
  on(runner: Runner, chunks: NewJobChunks, source?: BulkSource): Promise<readonly EnqueueResult[]>
}

export interface BulkOptions extends KeyedBulkOptions {
  readonly executor: Executor
  /** Writes jobs without keys that fit one statement, with retries. */
  readonly plain: (jobs: readonly NewJob[], lane: Lane) => Promise<readonly EnqueueResult[]>
}

export function createBulkEnqueue(options: BulkOptions): BulkEnqueue {
  const { executor, hintUntil } = options
  const { clock } = executor
  const keyedBulk = createKeyedBulk(options)
  const writing = createLeastBusyLane(executor, 'enqueue many')
  const reading = createDedicatedLanes(executor, 'enqueue many')
  const waiting = createLanePool(executor, 'enqueue many keyed')

  async function own(chunks: NewJobChunks): Promise<readonly EnqueueResult[]> {
    const read = iterateUntilAborted(batchesOf(chunks), executor.closing.cutOff)
    // With a single connection, the inputs may come from that connection, and an open transaction
    // would block them.
    const batches = executor.engine.isSingleConnection ? readFully(read) : read
    try {
      return await writeAll(batches)
    } catch (error) {
      // Not awaited: the source may be waiting for its next input, and closes only after that.
      batches.return().catch(() => undefined)
      throw error
    }
  }

  async function writeAll(batches: Batches): Promise<readonly EnqueueResult[]> {
    const read = await batches.next()
    if (read.done === true) return []
    const first = read.value
    if (!first.isLast) {
      return reading.run(async (lane, isShared) =>
        isShared
          ? writeWaiting([first, ...(await collect(batches))])
          : writeWhileReading(lane, first, batches),
      )
    }
    if (first.jobs.some(mayWaitForLock)) return writeWaiting([first])
    return writing.run((lane) => options.plain(first.jobs, lane))
  }

  /** Its transaction may stay open while the inputs are slow. So it has a lane that short calls do not use. */
  async function writeWhileReading(
    lane: Lane,
    first: Batch,
    batches: AsyncIterable<Batch>,
  ): Promise<readonly EnqueueResult[]> {
    await withRetries({ clock }, () => lane.ready())
    const all = readAhead(prepareBatches(prepend(first, batches)))
    const requestedAt = instantText(clock.now())
    return attempt(lane, all, { requestedAt, isUncertain: false, isReading: true })
  }

  /** A transaction of the application may hold one of the keys or ids. So this has its own lanes too. */
  async function writeWaiting(all: readonly Batch[]): Promise<readonly EnqueueResult[]> {
    const isTransient = transientForKeyed(clock)
    await withRetries({ clock, until: forever, isTransient }, () =>
      waiting.run((lane) => lane.ready()),
    )
    const requestedAt = instantText(clock.now())
    return withRetries({ clock, until: forever, isTransient }, (isUncertain) =>
      waiting.run((lane) =>
        attempt(lane, prepareBatches(all), { requestedAt, isUncertain, isReading: false }),
      ),
    )
  }

  /** If the response to the commit was lost, this looks up whether the jobs were written. */
  async function attempt(
    lane: Lane,
    batches: AsyncIterable<PreparedBatch>,
    attemptInfo: KeyedAttempt & { readonly isReading: boolean },
  ): Promise<readonly EnqueueResult[]> {
    let results: readonly EnqueueResult[] = []
    try {
      await lane.transaction(async (runner) => {
        if (attemptInfo.isReading) await runner.run(allowIdling, {})
        results = await write(runner, batches, attemptInfo)
      })
    } catch (error) {
      const isUnknown = error instanceof DatabaseError && error.outcomeUnknown && results.length > 0
      if (!isUnknown) throw error
      // If the lookup fails too, the outcome stays unknown, and the caller gets the first error.
      const isCommitted = await withRetries({ clock }, () =>
        wereWritten(lane, results, attemptInfo.requestedAt),
      ).catch(() => false)
      if (!isCommitted) throw error
    }
    return results
  }

  async function write(
    runner: Runner,
    batches: AsyncIterable<PreparedBatch>,
    attemptInfo: KeyedAttempt,
  ): Promise<readonly EnqueueResult[]> {
    const results: EnqueueResult[] = []
    const keyed: IndexedJob[] = []
    const late: NewJob[] = []
    const lateIndexes: number[] = []
    const kindsWithId = new Map<number, string>()
    let index = 0
    for await (const batch of batches) {
      const indexes: number[] = []
      for (const job of batch.jobs) {
        if (job.hasCustomId) kindsWithId.set(index, job.kind)
        if (isKeyed(job)) keyed.push({ job, index })
        else if (batch.late.has(job)) {
          late.push(job)
          lateIndexes.push(index)
        } else indexes.push(index)
        index += 1
      }
      const written = await writePlain(runner, batch, attemptInfo)
      for (const [at, each] of indexes.entries()) put(results, each, written[at])
    }
    for (const [at, result] of await keyedBulk.write(runner, keyed, attemptInfo))
      put(results, at, result)
    const last = { plain: late, insert: insertFor(late, false) }
    const written = await writePlain(runner, last, attemptInfo)
    for (const [at, each] of lateIndexes.entries()) put(results, each, written[at])
    const kept = [...kindsWithId].flatMap(([at, kind]) => {
      const result = results[at]
      return (result && keptCallOf({ hasCustomId: true, kind }, result)) ?? []
    })
    await refuseIdClashes(runner, kept)
    return results
  }

  async function writePlain(
    runner: Runner,
    { plain: jobs, insert: firstInsert }: Pick<PreparedBatch, 'plain' | 'insert'>,
    { requestedAt: now, isUncertain }: KeyedAttempt,
  ): Promise<readonly EnqueueResult[]> {
    if (jobs.length === 0) return []
    const insert = isUncertain ? insertFor(jobs, true) : firstInsert
    const inserted = await insert(runner, { hint_until: hintUntil(), now })
    if (!isUncertain || inserted === 'all') return resultsOf(jobs, inserted)
    const ids = toPlainArrayLiteral(jobs.map((job) => job.id))
    const earlier = await runner.run(enqueuedJobs, { ids, asked_at: now })
    return resultsOf(jobs, new Set([...inserted, ...earlier.map(({ id }) => id)]))
  }

  return {
    own,
    on: (runner, chunks, source) =>
      writeInSavepoint(runner, { batches: batchesOf(chunks), source }, (batches) =>
        write(runner, prepareBatches(batches), {
          requestedAt: instantText(clock.now()),
          isUncertain: false,
        }),
      ),
  }
}

function mayWaitForLock(job: NewJob): boolean {
  return isKeyed(job) || job.hasCustomId
}

/** A batch, and the statement that writes its jobs without a key. */
interface PreparedBatch extends Batch {
  readonly plain: readonly NewJob[]
  readonly insert: Insert
  /**
   * Jobs without a key whose id an earlier job with a key has. They are written after it, so that
   * the first job of an id counts, as with `enqueue`.
   */
  readonly late: ReadonlySet<NewJob>
}

async function* prepareBatches(
  batches: AsyncIterable<Batch> | Iterable<Batch>,
): AsyncGenerator<PreparedBatch, void> {
  const keyedIds = new Set<string>()
  for await (const batch of batches) {
    const late = new Set<NewJob>()
    for (const job of batch.jobs) {
      if (!job.hasCustomId) continue
      if (isKeyed(job)) keyedIds.add(job.id)
      else if (keyedIds.has(job.id)) late.add(job)
    }
    const plain = batch.jobs.filter((job) => !isKeyed(job) && !late.has(job))
    yield { ...batch, plain, insert: insertFor(plain, false), late }
  }
}

function put(results: EnqueueResult[], index: number, result: EnqueueResult | undefined): void {
  if (result !== undefined) results[index] = result
}

/**
 * Whether a transaction committed whose response was lost. All its jobs were written, or none, so it
 * is enough to look up one that was inserted or merged. If there is none, there was nothing to lose.
 */
async function wereWritten(
  runner: Runner,
  results: readonly EnqueueResult[],
  requestedAt: string,
): Promise<boolean> {
  const inserted = results.find(({ outcome }) => outcome === 'inserted')
  if (inserted !== undefined) {
    const params = { ids: `{${inserted.id}}`, asked_at: requestedAt }
    return (await runner.run(enqueuedJobs, params)).length > 0
  }
  const merged = results.find(({ outcome }) => outcome !== 'kept')
  if (merged === undefined) return true
  const params = { ids: `{${merged.asked}}`, asked_at: requestedAt }
  return (await runner.run(mergedRequests, params)).length > 0
}
