import { recogniseInAllCopies } from '../../core/copies.ts'
import type { Duration } from '../../core/time/duration.ts'
import { checkDuration } from '../../core/time/duration.ts'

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

recogniseInAllCopies({ GiveUp, RetryIn })

/** What the handler threw, if it is one of the two. */
export function controlErrorOf(thrown: unknown): GiveUp | RetryIn | undefined {
  try {
    return thrown instanceof GiveUp || thrown instanceof RetryIn ? thrown : undefined
  } catch {
    // `instanceof` throws for some proxies.
    return undefined
  }
}
