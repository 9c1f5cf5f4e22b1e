import { setImmediate as nextTurn } from 'node:timers/promises'
import { append } from '../../core/maps.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { runDetached } from '../../core/async/run-detached.ts'
import { MAX_BATCH_BYTES } from '../../database/connections/batcher.ts'
import type { Executor, Lane, Runner } from '../../database/connections/executor.ts'
import type { LanePool } from '../../database/connections/lane-pool.ts'
import { forever, withRetries } from '../../database/connections/with-retries.ts'
import { DatabaseError } from '../../errors.ts'
import { bytesOf, transientForKeyed } from '../enqueue/insert.ts'
import type { EnqueueResult } from '../job.ts'
import { MAX_MERGE_BATCH_SIZE } from './keyed-bulk.ts'
import type { KeyedAttempt } from './keyed-bulk.ts'
import type { KeyedContext, Outcomes } from './keyed-context.ts'
import { enqueueOneKeyed, writeKeyed } from './keyed-enqueue.ts'
import { byKey, kindAndKey, needsKeyLock } from './keyed-job.ts'
import type { KeyedJob } from './keyed-job.ts'
import { hasMergeFunction } from './merge-decision.ts'

/**
 * Combines calls of `enqueue` with dedup keys. Calls that arrive while a batch is written go into the next one,
 * also those with the same key. Their outcomes are those of calls that are made one after another.
 *
 * A batch waits only briefly for a lock, because a transaction of the application may hold one of its keys. If
 * it fails for any reason, each of its calls is retried alone, on other connections. Later calls wait only if
 * they have the same key.
 */
export interface KeyedBatches {
  add(job: KeyedJob): Promise<EnqueueResult>
}

export interface KeyedBatchesOptions {
  readonly executor: Executor
  /** For calls that are written alone. */
  readonly pool: LanePool
  readonly contextFor: (attemptInfo: KeyedAttempt) => KeyedContext
}

interface Call {
  readonly job: KeyedJob
  readonly at: number
  /** Created at the call, so that the time in which other calls go first counts too. */
  readonly isTransient: (error: DatabaseError) => boolean
  readonly resolve: (result: EnqueueResult) => void
  readonly reject: (error: unknown) => void
}

/** A batch that failed. */
interface Failure {
  readonly error: unknown
  readonly requestedAt: string
}

const MAX_CALLS = 500
const MAX_TAKEN_KEYS = 2_000

export function createKeyedBatches({
  executor,
  pool,
  contextFor,
}: KeyedBatchesOptions): KeyedBatches {
  const { clock } = executor
  const waiting = new Map<string, Call[]>()
  // Keys whose calls are being written alone.
  const busy = new Set<string>()
  // Keys whose last call found an existing job. The next one probably does too, and skips the attempt to insert.
  const taken = new Set<string>()
  let isRunning = false

  function start(): void {
    if (isRunning) return
    isRunning = true
    void runOnce()
  }

  async function runOnce(): Promise<void> {
    // Callers who have just got their results call again in this turn of the event loop.
    await nextTurn()
    const calls = takeBatch()
    const isLocking = calls.some(needsTransaction)
    if (calls.length > 0) await writeBatch(calls, isLocking)
    isRunning = false
    // Further batches must not run in the async context of the call that started the first one.
    if (calls.length > 0 && waiting.size > 0) runDetached(start)
  }

  /** Calls with different ids, from the front of each key. Either all need a transaction, or none. */
  function takeBatch(): readonly Call[] {
    const batch = new Map<string, Call>()
    let [keys, bytes] = [0, 0]
    let isLocking: boolean | undefined
    for (const [key, calls] of waiting) {
      if (keys === MAX_MERGE_BATCH_SIZE || batch.size === MAX_CALLS || bytes >= MAX_BATCH_BYTES)
        break
      if (busy.has(key)) continue
      if (calls[0] !== undefined && mayBeSlow(calls[0])) {
        waiting.delete(key)
        void writeInTurn(key, calls)
        continue
      }
      const before = batch.size
      for (const call of calls) {
        isLocking ??= needsTransaction(call)
        const fits = batch.size < MAX_CALLS && bytes < MAX_BATCH_BYTES && !batch.has(call.job.id)
        if (!fits || needsTransaction(call) !== isLocking || mayBeSlow(call)) break
        batch.set(call.job.id, call)
        bytes += bytesOf(call.job)
      }
      if (batch.size > before) keys += 1
      calls.splice(0, batch.size - before)
    }
    return [...batch.values()]
  }

  async function writeBatch(calls: readonly Call[], isLocking: boolean): Promise<void> {
    // A key with more calls goes to the end, so that it does not keep others waiting.
    for (const key of new Set(calls.map(({ job }) => kindAndKey(job)))) {
      const rest = waiting.get(key) ?? []
      waiting.delete(key)
      if (rest.length > 0) waiting.set(key, rest)
    }
    const requestedAt = instantText(Math.max(...calls.map(({ at }) => at)))
    const areKeysTaken = calls.every(({ job }) => taken.has(kindAndKey(job)))
    const context = { ...contextFor({ requestedAt, isUncertain: false }), areKeysTaken }
    const jobs = calls.map(({ job }) => job).toSorted(byKey)
    const outcomes: Outcomes = new Map()
    let failure: Failure | undefined
    try {
      await inTransactionIf(isLocking, executor.lane('enqueue keys'), (runner) =>
        writeKeyed(jobs, { ...context, runner, outcomes }),
      )
    } catch (error) {
      failure = { error, requestedAt }
      if (isLocking) outcomes.clear()
    }
    for (const { job, resolve, reject } of calls) {
      const outcome = outcomes.get(job.id)
      if (outcome === undefined) continue
      if ('error' in outcome) {
        reject(outcome.error)
        continue
      }
      if (taken.size >= MAX_TAKEN_KEYS) taken.clear()
      if (outcome.outcome === 'inserted') taken.delete(kindAndKey(job))
      else taken.add(kindAndKey(job))
      resolve(outcome)
    }
    if (failure !== undefined)
      retryAlone(
        calls.filter(({ job }) => !outcomes.has(job.id)),
        failure,
      )
  }

  function retryAlone(calls: readonly Call[], failure: Failure): void {
    const byKeys = Map.groupBy(calls, ({ job }) => kindAndKey(job))
    for (const [key, ofKey] of byKeys) void writeInTurn(key, ofKey, failure)
    // Without a connection each further batch could take as long as the connect timeout.
    if (!(failure.error instanceof DatabaseError) || failure.error.statement !== null) return
    for (const [key, ofKey] of waiting) {
      if (busy.has(key)) continue
      waiting.delete(key)
      void writeInTurn(key, ofKey)
    }
  }

  async function writeInTurn(
    key: string,
    calls: readonly Call[],
    failure?: Failure,
  ): Promise<void> {
    busy.add(key)
    for (const call of calls) await writeAlone(call, failure).then(call.resolve, call.reject)
    busy.delete(key)
    runDetached(start)
  }

  function writeAlone(call: Call, failure: Failure | undefined): Promise<EnqueueResult> {
    const requestedAt = failure?.requestedAt ?? instantText(call.at)
    // If the batch may have committed, it counts as the first attempt.
    let lost =
      failure?.error instanceof DatabaseError && failure.error.outcomeUnknown
        ? failure.error
        : undefined
    return withRetries({ clock, until: forever, isTransient: call.isTransient }, (isUncertain) => {
      const error = lost
      lost = undefined
      if (error !== undefined) return Promise.reject(error)
      const context = contextFor({ requestedAt, isUncertain })
      return pool.run((lane) =>
        inTransactionIf(needsTransaction(call), lane, (runner) =>
          enqueueOneKeyed(call.job, runner, context),
        ),
      )
    })
  }

  return {
    add: (job) =>
      new Promise((resolve, reject) => {
        append(waiting, kindAndKey(job), {
          job,
          at: clock.now(),
          isTransient: transientForKeyed(clock),
          resolve,
          reject,
        })
        start()
      }),
  }
}

/** A merge validates its inputs. An asynchronous schema could delay the whole batch, or wait for a later one. */
function mayBeSlow({ job }: Call): boolean {
  return job.keyed.isAsync === true && hasMergeFunction(job)
}

function needsTransaction({ job }: Call): boolean {
  return needsKeyLock(job)
}

function inTransactionIf<T>(
  isNeeded: boolean,
  lane: Lane,
  work: (runner: Runner) => Promise<T>,
): Promise<T> {
  return isNeeded ? lane.transaction(work) : work(lane)
}
