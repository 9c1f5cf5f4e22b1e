import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import type { Clock } from '../../core/time/clock.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { RECORD_SEPARATOR } from '../../core/json.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { isLockTimeout, RETRY_TIMEOUT_MS } from '../../database/connections/with-retries.ts'
import { dueHint } from '../../database/notifier/hint.ts'
import type { Statement } from '../../database/statement.ts'
import type { DatabaseError } from '../../errors.ts'
import type { Stamp } from '../define/options.ts'
import {
  enqueueAlikeJobs,
  enqueueJob,
  enqueueJobCached,
  enqueueJobs,
  enqueueMissingJobs,
} from './enqueue-statements.ts'
import type { CommonParams, EnqueueParams, OneParams } from './enqueue-statements.ts'
import { newJobRow } from './new-job.ts'
import type { NewJob } from './new-job.ts'
import type { EnqueueResult } from '../job.ts'

/** Writes a fixed set of jobs without a dedup key in one statement. Returns which of them are new. */
export type Insert = (runner: Runner, timing: Omit<EnqueueParams, 'asks'>) => Promise<Inserted>

/** The ids of the jobs that are new, or `all`. */
export type Inserted = ReadonlySet<string> | 'all'

/**
 * Chooses the statement for these jobs, and serializes its rows in advance. Usually
 * all ids are new, and nothing has to be looked up. But some jobs may be in the database already if
 * the caller passed their ids, or if they were sent before and the response was lost (`isUncertain`).
 */
export function insertFor(
  jobs: readonly NewJob[],
  isUncertain: boolean,
  isFrequent = false,
): Insert {
  if (isUncertain || jobs.some(({ hasCustomId }) => hasCustomId)) return insertMissing(jobs)
  return insertNew(jobs, isFrequent ? enqueueJobCached : enqueueJob)
}

function insertNew(jobs: readonly NewJob[], enqueueOne: Statement<OneParams>): Insert {
  const [first] = jobs
  if (first === undefined || !jobs.every((job) => hasSameOptions(job, first))) {
    const rows = JSON.stringify(jobs.map(newJobRow))
    return async (runner, timing) => {
      await runner.run(enqueueJobs, { ...timing, asks: rows })
      return 'all'
    }
  }
  if (jobs.length === 1) {
    const { id, payload } = first
    return async (runner, timing) => {
      await runner.run(enqueueOne, { id, payload, ...commonParams(first, timing) })
      return 'all'
    }
  }
  const ids = toPlainArrayLiteral(jobs.map(({ id }) => id))
  const payloads = jobs.map(({ payload }) => payload).join(RECORD_SEPARATOR)
  return async (runner, timing) => {
    // The spread comes last: properties after a spread are slow in V8.
    await runner.run(enqueueAlikeJobs, { ids, payloads, ...commonParams(first, timing) })
    return 'all'
  }
}

function insertMissing(jobs: readonly NewJob[]): Insert {
  const rows = JSON.stringify(firstOfEachId(jobs).map(newJobRow))
  return async (runner, timing) => {
    const missing = await runner.run(enqueueMissingJobs, { ...timing, asks: rows })
    return new Set(missing.map(({ id }) => id))
  }
}

function firstOfEachId(jobs: readonly NewJob[]): readonly NewJob[] {
  const firsts = new Map<string, NewJob>()
  for (const job of jobs) if (!firsts.has(job.id)) firsts.set(job.id, job)
  return firsts.size === jobs.length ? jobs : [...firsts.values()]
}

/** Whether two jobs differ in id and payload only. */
function hasSameOptions(job: NewJob, other: NewJob): boolean {
  return job.kind === other.kind && areSameStamps(job.stamp, other.stamp)
}

function areSameStamps(stamp: Stamp, other: Stamp): boolean {
  if (stamp === other) return true
  return (
    stamp.queue === other.queue &&
    stamp.priority === other.priority &&
    stamp.policyText === other.policyText &&
    stamp.leaseMs === other.leaseMs &&
    stamp.delayMs === other.delayMs &&
    stamp.at === other.at &&
    stamp.expiresAfterMs === other.expiresAfterMs &&
    stamp.expiresAt === other.expiresAt
  )
}

/** What the statement takes once for all jobs with the same options. */
function commonParams(
  { kind, stamp }: NewJob,
  { now: nowText, hint_until: hintUntil }: Omit<EnqueueParams, 'asks'>,
): CommonParams {
  const { queue, priority, policyText: options, leaseMs: lease_ms } = stamp
  const now = Date.parse(nowText)
  const due = Math.max(now, stamp.at ?? now, now + (stamp.delayMs ?? 0))
  const expires =
    stamp.expiresAt ?? (stamp.expiresAfterMs === null ? null : now + stamp.expiresAfterMs)
  return {
    kind,
    queue,
    priority,
    options,
    lease_ms,
    due_at: due === now ? nowText : instantText(due),
    expires_at: expires === null ? null : instantText(expires),
    // `-infinity` parses as NaN: then this is false, and no hint is sent.
    hint: due <= Date.parse(hintUntil) ? dueHint(queue, due) : null,
    now: nowText,
  }
}

/** What `enqueue` returns for each job, in order. If an id occurs twice, the first of the two was inserted. */
export function resultsOf(jobs: readonly NewJob[], inserted: Inserted): readonly EnqueueResult[] {
  if (inserted === 'all') {
    return jobs.map(({ id }): EnqueueResult => ({ id, outcome: 'inserted', asked: id }))
  }
  const seen = new Set<string>()
  return jobs.map(({ id }): EnqueueResult => {
    const isNew = inserted.has(id) && !seen.has(id)
    seen.add(id)
    return { id, outcome: isNew ? 'inserted' : 'kept', asked: id }
  })
}

/** About how many bytes a job adds to a statement: its payload, and about 200 for the rest. */
export function bytesOf(job: NewJob): number {
  return job.payload.length + 200
}

// How long an enqueue waits in total for transactions of the application. Each attempt waits a second.
const LOCK_WAIT_TIMEOUT_MS = 30_000
const UNIQUE_VIOLATION = '23505'

/**
 * Which errors are retried, for a job with a dedup key or a custom id that is
 * enqueued now. A unique violation is one of them: a job with the same id was committed and claimed
 * while the statement ran, and the next attempt finds it.
 */
export function transientForKeyed(clock: Clock): (error: DatabaseError) => boolean {
  const startedAt = clock.now()
  return (error) => {
    const timeoutMs = isLockTimeout(error) ? LOCK_WAIT_TIMEOUT_MS : RETRY_TIMEOUT_MS
    const isTransient = error.retryable || error.sqlstate === UNIQUE_VIOLATION
    return isTransient && clock.now() < startedAt + timeoutMs
  }
}
