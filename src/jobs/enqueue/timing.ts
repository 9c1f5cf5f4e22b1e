import { asRefusal } from '../../core/refusal.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { DedupMode } from '../define/dedup-options.ts'
import type { Definition } from '../define/definition.ts'
import type { Stamp } from '../define/options.ts'

/** The options of a job, from the call, the kind and the queue. */
export interface ResolvedOptions {
  readonly kind: string
  readonly stamp: Stamp
  readonly keyed: { readonly mode: DedupMode; readonly definition: Definition } | null
}

/**
 * Refuses a job that could run before its `at`, or could never run. It is not part of `prepareJob`, because a child
 * loses its key after that, and the importer never merges a job.
 */
export function checkTiming<Job extends ResolvedOptions>(job: Job, now: number): Job {
  const { at, expiresAfterMs } = job.stamp
  // Also for a time in the past: otherwise a call could pass its tests, and throw with other data.
  if (at !== null && mayTakeEarlierTime(job)) {
    const rule = `a waiting job of kind "${job.kind}" with the same key would get this input, so name its due time. With dedup: { due: 'earlier' } it keeps the earlier of the two times, and this input may run before at. With dedup: { due: 'new' } it moves to at, even if it is due now. To run both jobs, pass either value, and give them different keys.`
    throw asRefusal('missing-due', new InvalidOptionError('at', new Date(at), rule))
  }
  if (expiresAfterMs === null) return job
  const waitMs = timeUntilDue(job, now)
  if (waitMs < expiresAfterMs) return job
  const rule = `it counts from the enqueue, and the job of kind "${job.kind}" is due only after ${waitMs}ms, so it would never run. Raise expires in the call, the kind or the defaults of the queue, pass a Date, or make the job due earlier.`
  throw asRefusal(
    'expires-before-due',
    new InvalidOptionError('expires', `${expiresAfterMs}ms`, rule),
  )
}

/** In milliseconds, if no job of its key is waiting. */
export function timeUntilDue({ stamp, keyed }: ResolvedOptions, now: number): number {
  const mode = keyed?.mode
  const windowMs =
    mode?.type === 'debounce' ? Math.min(mode.windowMs, mode.atMostMs ?? Infinity) : 0
  return Math.max(windowMs, stamp.delayMs ?? 0, (stamp.at ?? now) - now)
}

/** A merge function counts, because it may return `'replace'` or a new input. */
function mayTakeEarlierTime({ keyed }: ResolvedOptions): boolean {
  if (keyed === null) return false
  const { mode, definition } = keyed
  if (mode.type !== 'pending' && mode.type !== 'live') return false
  return mode.due === undefined && definition.merge !== 'keep' && definition.merge !== 'independent'
}
