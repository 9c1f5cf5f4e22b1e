import { recogniseInAllCopies } from '../../core/copies.ts'
import type { Duration } from '../../core/time/duration.ts'
import { checkDuration } from '../../core/time/duration.ts'
import { queueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { checkOptions } from '../../core/names.ts'
import { checkInstant } from '../../core/time/instant.ts'
import { InvalidOptionError } from '../../errors.ts'

/** Throw this in a handler: the job is dead at once and is not retried. */
export class GiveUp extends Error {
  constructor(why: string, options?: ErrorOptions) {
    super(why, options)
    this.name = 'GiveUp'
  }
}

/**
 * Throw this in a handler: the next run starts after `delay`, and not after the backoff. It counts
 * as a failure, so the job is dead when it reaches its limit.
 */
export class RetryIn extends Error {
  readonly delayMs: number

  constructor(delay: Duration, why = 'the handler requested a later run', options?: ErrorOptions) {
    super(why, options)
    this.name = 'RetryIn'
    this.delayMs = checkDuration('delay', delay, { zero: true })
  }
}

export interface RateLimitedOptions extends ErrorOptions {
  /** What to hold. Default: the group of the job, or its queue if it has no group. */
  scope?: 'group' | 'queue' | undefined
}

const MIN_HOLD_MS = 100
const MAX_HOLD_MS = 7 * 86_400_000

/**
 * Throw this when another service responds with HTTP 429. No job of this group or queue starts for that time, in any
 * worker, and then this job runs again. It does not count as a failure. It also works in a step, a delivery and a batch.
 *
 * @example
 * if (response.status === 429) throw new RateLimited(Number(response.headers.get('retry-after') ?? 30) * 1000)
 */
export class RateLimited extends Error {
  /** In milliseconds from the end of the run, or a time. */
  readonly until: number | Date
  readonly scope: 'group' | 'queue'

  /** `until`: at most 7 days. Less than 100 ms, or a time in the past, counts as 100 ms. */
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
