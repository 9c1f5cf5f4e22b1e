import { MAX_BATCH_BYTES, MAX_BATCH_ROWS } from '../../database/connections/batcher.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { withSavepoint } from '../../database/connections/savepoint.ts'
import { DatabaseError } from '../../errors.ts'
import { bytesOf } from '../enqueue/insert.ts'
import type { EnqueueResult } from '../job.ts'
import { lockDedupKeys } from './key-locks.ts'
import { byKey, insertedResult, kindAndKey, neverMerges } from './keyed-job.ts'
import type { KeyedJob } from './keyed-job.ts'
import { insertKeyed } from './keyed-enqueue.ts'
import type { KeyedContext } from './keyed-context.ts'
import type { Results } from './keyed-enqueue.ts'

/**
 * Enqueues the jobs with dedup keys of one `enqueueMany`. They are sorted by key, so that two calls
 * with the same keys wait for each other and do not deadlock. First all jobs whose keys are free
 * are inserted, many per statement. The others conflict with existing jobs and are merged, also many at once. If a key
 * occurs several times, its jobs are written in rounds, in the order of the call.
 *
 * Inserts and merges take their locks one after the other. So if another call takes a key in
 * between, a deadlock is still possible. The server then aborts one of the two calls, which rolls back to its savepoint
 * and tries again.
 */
export interface KeyedBulk {
  /** Writes in the transaction of `runner`. Returns the result of each job with its index. */
  write(
    runner: Runner,
    jobs: readonly IndexedJob[],
    attemptInfo: KeyedAttempt,
  ): Promise<readonly IndexedResult[]>
}

export interface IndexedJob {
  readonly job: KeyedJob
  /** Its position in the call. */
  readonly index: number
}

type IndexedResult = readonly [index: number, result: EnqueueResult]

export interface KeyedBulkOptions {
  readonly hintUntil: () => string
  /** Enqueues jobs with different keys and ids. */
  readonly keyed: (
    runner: Runner,
    jobs: readonly KeyedJob[],
    attemptInfo: KeyedAttempt,
  ) => Promise<Results>
}

export type KeyedAttempt = Pick<KeyedContext, 'requestedAt' | 'isUncertain' | 'hasConflict'>

// Each further attempt means that another call with the same keys was faster.
const MAX_ATTEMPTS = 10
// The inputs of the existing jobs are read, and may be large.
export const MAX_MERGE_BATCH_SIZE = 100

export function createKeyedBulk({ hintUntil, keyed }: KeyedBulkOptions): KeyedBulk {
  async function writeRounds(
    runner: Runner,
    { sorted, rounds }: Ordered,
    attemptInfo: KeyedAttempt,
  ): Promise<readonly IndexedResult[]> {
    await lockDedupKeys(
      runner,
      sorted.map(({ job }) => job),
    )
    const indexed: IndexedResult[] = []
    for (const [round, numbered] of rounds.entries()) {
      const jobs = numbered.map(({ job }) => job)
      const results = new Map(round === 0 ? await insertFirst(runner, jobs, attemptInfo) : [])
      const remaining = jobs.filter(({ id }) => !results.has(id))
      for (const batch of batchesOf(remaining, MAX_MERGE_BATCH_SIZE)) {
        const merged = await keyed(runner, batch, { ...attemptInfo, hasConflict: true })
        for (const [id, result] of merged) results.set(id, result)
      }
      for (const { job, index } of numbered) {
        const result = results.get(job.id)
        if (result !== undefined) indexed.push([index, result])
      }
    }
    return indexed
  }

  async function insertFirst(
    runner: Runner,
    jobs: readonly KeyedJob[],
    { requestedAt }: KeyedAttempt,
  ): Promise<Results> {
    const results = new Map<string, EnqueueResult>()
    const merging = jobs.filter((job) => !neverMerges(job))
    for (const batch of batchesOf(merging, MAX_BATCH_ROWS)) {
      const inserted = await insertKeyed(batch, runner, { hintUntil, requestedAt })
      for (const job of batch) if (inserted.has(job.id)) results.set(job.id, insertedResult(job))
    }
    return results
  }

  return {
    async write(runner, jobs, attemptInfo) {
      if (jobs.length === 0) return []
      const sorted = jobs.toSorted((a, b) => byKey(a.job, b.job))
      const ordered = { sorted, rounds: roundsOf(jobs, sorted) }
      for (let attempt = 1; ; attempt += 1) {
        try {
          return await withSavepoint(runner, () => writeRounds(runner, ordered, attemptInfo))
        } catch (error) {
          if (attempt === MAX_ATTEMPTS || !isCollision(error)) throw error
        }
      }
    },
  }
}

interface Ordered {
  /** By key. */
  readonly sorted: readonly IndexedJob[]
  readonly rounds: readonly (readonly IndexedJob[])[]
}

/**
 * Each round has a key only once, and an id only once. Both keep the order of the call, so that the
 * first job of an id counts. Within a round the jobs are sorted by key.
 */
function roundsOf(
  jobs: readonly IndexedJob[],
  sorted: readonly IndexedJob[],
): readonly (readonly IndexedJob[])[] {
  const roundOf = new Map<IndexedJob, number>()
  const nextOfKey = new Map<string, number>()
  const nextOfId = new Map<string, number>()
  let count = 0
  for (const numbered of jobs) {
    const { id } = numbered.job
    const key = kindAndKey(numbered.job)
    const round = Math.max(nextOfKey.get(key) ?? 0, nextOfId.get(id) ?? 0)
    roundOf.set(numbered, round)
    nextOfKey.set(key, round + 1)
    nextOfId.set(id, round + 1)
    count = Math.max(count, round + 1)
  }
  const rounds = Array.from({ length: count }, (): IndexedJob[] => [])
  for (const numbered of sorted) rounds[roundOf.get(numbered) ?? 0]?.push(numbered)
  return rounds
}

/** Splits the jobs into batches that fit a statement. */
function* batchesOf(
  jobs: readonly KeyedJob[],
  maxSize: number,
): Generator<readonly KeyedJob[], void> {
  let batch: KeyedJob[] = []
  let bytes = 0
  for (const job of jobs) {
    const size = bytesOf(job)
    if (batch.length > 0 && (batch.length === maxSize || bytes + size > MAX_BATCH_BYTES)) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(job)
    bytes += size
  }
  if (batch.length > 0) yield batch
}

/** A deadlock with another call, or a job with the same id that was committed and claimed while this call ran. */
function isCollision(error: unknown): boolean {
  return error instanceof DatabaseError && COLLISIONS.has(error.sqlstate)
}

const COLLISIONS: ReadonlySet<string | null> = new Set(['40P01', '23505'])
