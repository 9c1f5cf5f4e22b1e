import type { NewJob, DedupSettings } from '../enqueue/new-job.ts'
import { newJobRow } from '../enqueue/new-job.ts'
import type { EnqueueResult } from '../job.ts'
import type { KeyedRow } from './insert-statements.ts'
import { withKeyRules } from './key-rules.ts'
import { isWithinGroup, withGroupRule } from './other-groups.ts'

/** A new job with a dedup key. */
export type KeyedJob = NewJob & { readonly keyed: DedupSettings }

export function isKeyed(job: NewJob): job is KeyedJob {
  return job.keyed !== null
}

export function isRerun({ keyed: { mode } }: KeyedJob): boolean {
  return mode.type === 'live' && mode.rerun
}

/** No unique index covers all jobs that count for these scopes, so calls lock the key in a transaction. */
export function needsKeyLock({ keyed: { mode } }: KeyedJob): boolean {
  return mode.type === 'live' || mode.type === 'record'
}

/** These modes keep the existing job as it is, and each has its own statement. */
export function neverMerges({ keyed: { mode } }: KeyedJob): boolean {
  return mode.type === 'throttle' || mode.type === 'record'
}

/** The same string for jobs that are duplicates of each other. The name of a kind cannot contain U+0000. */
export function kindAndKey({ kind, keyed }: KeyedJob): string {
  return `${kind}\u0000${keyed.key}`
}

/** The jobs as the statements take them, as JSON text. */
export function keyedRows(jobs: readonly KeyedJob[], isBesideRunning = false): string {
  return JSON.stringify(
    jobs.map((job): KeyedRow => ({
      ...newJobRow(withDebounce(withRules(job))),
      dedup_key: job.keyed.key,
      ...throttleWindowOf(job),
      ...(!isBesideRunning && isWithinGroup(job) && { is_within_group: true }),
      ...(isBesideRunning && isRerun(job)
        ? { is_rerun: true }
        : job.keyed.mode.type === 'live'
          ? { is_live: true }
          : {}),
    })),
  )
}

// Scope `record` writes the same row of `throttles`, which must not throttle the kind for longer than its own window.
export function throttleWindowOf({ keyed }: KeyedJob): Pick<KeyedRow, 'window_ms'> | undefined {
  const mode = keyed.mode.type === 'record' ? keyed.definition.dedup?.mode : keyed.mode
  return mode?.type === 'throttle' ? { window_ms: mode.windowMs } : undefined
}

/** The result of a call that created a job. */
export function insertedResult({ id }: KeyedJob): EnqueueResult {
  return { id, outcome: 'inserted', asked: id }
}

/** The result of a call for which another job does the work. */
export function existingResult(
  job: KeyedJob,
  existingId: string,
  outcome: EnqueueResult['outcome'],
): EnqueueResult {
  return { id: existingId, outcome, asked: job.id }
}

/** The order in which all clients lock keys. Jobs with the same key stay in the order of the call. */
export function byKey(a: KeyedJob, b: KeyedJob): number {
  return compareBytes(a.kind, b.kind) || compareBytes(a.keyed.key, b.keyed.key)
}

export function withRules(job: KeyedJob): KeyedJob {
  const policyText = withKeyRules(withGroupRule(job), job.keyed)
  return { ...job, stamp: { ...job.stamp, policyText } }
}

// The first job of a debounced key is due when the window is over, but not before its `delay` or `at`.
function withDebounce(job: KeyedJob): NewJob {
  const { mode } = job.keyed
  if (mode.type !== 'debounce') return job
  const windowMs = Math.min(mode.windowMs, mode.atMostMs ?? mode.windowMs)
  return { ...job, stamp: { ...job.stamp, delayMs: Math.max(windowMs, job.stamp.delayMs ?? 0) } }
}

// As the server orders text with collate "C". JavaScript's own order differs for characters outside of the BMP.
function compareBytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b))
}
