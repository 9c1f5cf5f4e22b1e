import { createHash } from 'node:crypto'
import { hasGroup, queueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'

/** What identifies a call of `run.enqueue` across the runs of a job. */
export interface CallIdentity {
  readonly kind: string
  /** The option `name`. If two calls have one, nothing else is compared. */
  readonly name?: string | undefined
  /** A hash of the kind, the input, and the options that select the job. */
  readonly exact: string
  /** The same, without the timestamps that the run has created. */
  readonly timeless: string
  /** For a job with a group: the two hashes that it would have without it. */
  readonly ungrouped?: Hashes | undefined
  /** The last step that the handler requested before the call. */
  readonly step?: string | undefined
}

interface Hashes {
  readonly exact: string
  readonly timeless: string
}

/** When a call was made. */
export interface CallTime {
  /** The time on each clock that the handler may have read. */
  readonly now: readonly number[]
  /** Since the start of the run. */
  readonly elapsedMs: number
}

// ISO 8601, or milliseconds or seconds since the epoch.
const TIMESTAMP = /\d{4}-\d\d-\d\dT[\d:.]{8,18}(?:Z|[+-]\d\d:\d\d)|\b\d{10}(?:\d{3})?(?:\.\d+)?\b/g
const MAX_EPOCH_SECONDS = 1e10
const MAX_EXPIRY_MS = 400 * 86_400_000

export function hashesOf(job: NewJob, time: CallTime): Hashes & Pick<CallIdentity, 'ungrouped'> {
  const { queue } = job.stamp
  const hashes = hashesIn(queue, job, time)
  return hasGroup(queue) ? { ...hashes, ungrouped: hashesIn(queueOf(queue), job, time) } : hashes
}

/** A deploy may add `group` to a call. It then takes the identity of the earlier call without one, so that it repeats that. */
export function beforeAddedGroup<C extends CallIdentity>(
  calls: readonly C[],
  earlier: readonly Hashes[],
): readonly C[] {
  if (calls.every(({ ungrouped }) => ungrouped === undefined)) return calls
  const known = new Set(earlier.flatMap(({ exact, timeless }) => [exact, timeless]))
  const isKnown = (each?: Hashes): boolean =>
    each !== undefined && (known.has(each.exact) || known.has(each.timeless))
  return calls.map((call) =>
    !isKnown(call) && isKnown(call.ungrouped) ? { ...call, ...call.ungrouped } : call,
  )
}

function hashesIn(queue: StoredQueue, job: NewJob, time: CallTime): Hashes {
  const { kind, stamp, keyed, hasCustomId, id, passedPayload: payload = job.payload } = job
  // A delay with milliseconds is computed or random, so it differs between runs.
  const delayMs = (stamp.delayMs ?? 0) % 1_000 === 0 ? stamp.delayMs : null
  const text =
    JSON.stringify([kind, queue, keyed?.key, hasCustomId && id, delayMs, stamp.at]) + payload
  const timeless = text.replace(TIMESTAMP, (match) => relativeTime(match, time) ?? match)
  const exact = hash(text)
  return { exact, timeless: timeless === text ? exact : hash(timeless) }
}

export function identityOf({ kind, name, exact, timeless, step }: CallIdentity): CallIdentity {
  return { kind, name, exact, timeless, step }
}

export function hash(text: string): string {
  return createHash('sha256').update(text).digest('base64url').slice(0, 22)
}

/** A placeholder that is the same in each run. Undefined: the timestamp was not computed from the current time. */
function relativeTime(timestamp: string, { now, elapsedMs }: CallTime): string | undefined {
  const value = timestamp.includes('T') ? Date.parse(timestamp) : Number(timestamp)
  const at = value < MAX_EPOCH_SECONDS ? value * 1_000 : value
  // A timestamp may be rounded to seconds.
  const toleranceMs = at % 1_000 === 0 ? 1_100 : 100
  if (now.some((end) => at >= end - elapsedMs - toleranceMs && at <= end + toleranceMs))
    return '\u0000'
  // An expiry such as `Date.now() + DAY`. A whole minute is a planned time, and ten digits may be an id.
  const start = now.findLast((end) => at > end && at < end + MAX_EXPIRY_MS)
  if (start === undefined || value < MAX_EPOCH_SECONDS || at % 60_000 === 0) return undefined
  return `\u0000${Math.round((at - start) / 60_000)}`
}
