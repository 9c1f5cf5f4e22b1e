import { recogniseInAllCopies } from '../../core/copies.ts'
import type { Duration } from '../../core/time/duration.ts'
import { checkDuration } from '../../core/time/duration.ts'
import { queueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { checkOptions } from '../../core/names.ts'
import { checkInstant } from '../../core/time/instant.ts'
import { InvalidOptionError } from '../../errors.ts'

/**
 * Throw this in a handler to make the job dead immediately, without further retries.
 *
 * @example
 * ```ts
 * import { GiveUp } from 'millrace'
 *
 * const response = await fetch(url)
 * if (response.status === 404) throw new GiveUp('the account no longer exists')
 * ```
 */
export class GiveUp extends Error {
  /** Creates the error. `why` is its message, which is recorded with the job. */
  constructor(why: string, options?: ErrorOptions) {
    super(why, options)
    this.name = 'GiveUp'
  }
}

/**
 * Throw this in a handler to retry after `delay` instead of the usual backoff. It counts as a
 * failure, so the job is dead when it reaches its failure limit.
 *
 * @example
 * ```ts
 * import { RetryIn } from 'millrace'
 *
 * const response = await fetch(url)
 * if (response.status === 503) throw new RetryIn('10m', 'the service is down for maintenance')
 * ```
 */
export class RetryIn extends Error {
  /** The delay before the next run, in milliseconds. */
  readonly delayMs: number

  /** Creates the error. `why` is its message, which is recorded with the run. */
  constructor(delay: Duration, why = 'the handler requested a later run', options?: ErrorOptions) {
    super(why, options)
    this.name = 'RetryIn'
    this.delayMs = checkDuration('delay', delay, { zero: true })
  }
}

/** Options for `RateLimited`. */
export interface RateLimitedOptions extends ErrorOptions {
  /**
   * Whether the hold applies to the job's group or to its whole queue. Default: the group, or the
   * queue if the job has no group.
   */
  scope?: 'group' | 'queue' | undefined
}

const MIN_HOLD_MS = 100
const MAX_HOLD_MS = 7 * 86_400_000

/**
 * Throw this in a handler when another service rate-limits you, for example with HTTP 429. It puts
 * the job's group or queue on hold: no worker starts any of its jobs for the given time, and then
 * this job runs again. It does not count as a failure. It also works in a step, a delivery and a
 * batch.
 *
 * @example
 * ```ts
 * import { RateLimited } from 'millrace'
 *
 * const response = await fetch(url)
 * if (response.status === 429) {
 *   const seconds = Number(response.headers.get('retry-after')) || 30
 *   throw new RateLimited(seconds * 1000)
 * }
 * ```
 */
export class RateLimited extends Error {
  /** The end of the hold: a number of milliseconds from the end of the run, or a `Date`. */
  readonly until: number | Date
  /** The `scope` option. */
  readonly scope: 'group' | 'queue'

  /**
   * Creates the error. `until` is a duration or a `Date`, at most 7 days from now. Less than 100
   * ms, or a time in the past, counts as 100 ms.
   */
  constructor(until: Duration | Date, options: RateLimitedOptions = {}) {
    super('the handler reported a rate limit', options)
    this.name = 'RateLimited'
    const { scope = 'group' } = checkOptions('RateLimited', options, ['scope', 'cause'])
    if (scope !== 'group' && scope !== 'queue')
      throw new InvalidOptionError('scope', scope, "pass 'group' or 'queue'.")
    this.scope = scope
    if (until instanceof Date) this.until = new Date(checkInstant('until', until))
    else {
      const delay = typeof until === 'number' ? Math.max(0, Math.ceil(until)) : until
      this.until = checkDuration('until', delay, { zero: true, max: MAX_HOLD_MS })
    }
  }
}

/** What a `RateLimited` holds, and until when. Throws `InvalidOptionError` for a time that is too far away. */
export function holdOf({ until, scope }: RateLimited, queue: StoredQueue, now: number): Hold {
  const delayMs = typeof until === 'number' ? until : until.getTime() - now
  if (delayMs > MAX_HOLD_MS)
    throw new InvalidOptionError('until', until, 'RateLimited takes at most 7 days.')
  return {
    queue: scope === 'queue' ? queueOf(queue) : queue,
    until: Math.ceil(now + Math.max(MIN_HOLD_MS, delayMs)),
  }
}

export interface Hold {
  readonly queue: StoredQueue
  readonly until: number
}

recogniseInAllCopies({ GiveUp, RetryIn, RateLimited })

/** What the handler threw, if it is one of the two. */
export function controlErrorOf(thrown: unknown): GiveUp | RetryIn | undefined {
  try {
    return thrown instanceof GiveUp || thrown instanceof RetryIn ? thrown : undefined
  } catch {
    // `instanceof` throws for some proxies.
    return undefined
  }
}
