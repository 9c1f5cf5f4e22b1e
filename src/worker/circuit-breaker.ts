import { anySignal } from '../core/async/signals.ts'
import { untilAborted } from '../core/async/wait.ts'
import { isFunction } from '../core/objects.ts'
import { checkInteger, checkOptions } from '../core/options.ts'
import { checkDuration } from '../core/time/duration.ts'
import type { Duration } from '../core/time/duration.ts'
import { InvalidOptionError } from '../errors.ts'
import type { Batch } from './batch/batch-handler.ts'
import { breakerHostOf } from './breaker-host.ts'
import type { BreakerHost } from './breaker-host.ts'
import type { Delivery } from './deliver.ts'
import type { Run } from './run/handler/public-types.ts'
import { isThenable } from './run/handler/values.ts'
import { checkScope, controlErrorOf, RateLimited, rateLimitOf } from './settle/control-errors.ts'
import { MAX_HOLD_MS } from './settle/retry-after.ts'

/** Options for `circuitBreaker`. */
export interface CircuitBreakerOptions {
  /**
   * Whether this error means that the provider is down. Return false for errors that one job
   * causes. It also gets the error of `timeout`, a `DOMException` named `TimeoutError`.
   */
  isDown: (error: unknown) => boolean
  /** The time limit of one request. It must be shorter than the `timeout` of the job or step. */
  timeout: Duration
  /** How many such errors, without a success between them, start the hold. Default: 5. */
  threshold?: number | undefined
  /** How long each hold lasts, at most 7 days. Default: 30 seconds. */
  hold?: Duration | undefined
  /**
   * Whether it counts and holds for each group or for the whole queue. Default: the group, or the
   * queue if the job has no group or runs in a batch.
   */
  scope?: 'group' | 'queue' | undefined
}

/**
 * Makes one request through a circuit breaker, and returns its result. Pass the second argument of
 * the handler, also inside a step.
 */
export type CircuitBreaker = <T>(
  run: Pick<Run, 'id' | 'signal'> | Delivery | Batch,
  request: (signal: AbortSignal) => T | PromiseLike<T>,
) => Promise<T>

const OPTIONS = ['isDown', 'timeout', 'threshold', 'hold', 'scope']
const MAX_COUNTS = 10_000

/**
 * Creates a circuit breaker that puts a queue on hold while a provider is down. From the fifth
 * error in a row that `isDown` accepts, it throws `RateLimited` with `outage`, which uses up no
 * failure. Work that may fail only once gets the original error, and is not repeated. Give the kind
 * its own `queue`, and an `expires` in case the outage never ends.
 *
 * Throws `InvalidOptionError`.
 *
 * @example
 * ```ts
 * import { circuitBreaker } from 'millrace'
 *
 * const provider = circuitBreaker({
 *   timeout: '10s',
 *   isDown: (error) =>
 *     error instanceof Error &&
 *     (error.name === 'TimeoutError' || ['fetch failed', 'status 503'].includes(error.message)),
 * })
 * const text = await provider(run, async (signal) => {
 *   const response = await fetch(url, { signal })
 *   if (!response.ok) throw new Error(`status ${response.status}`)
 *   return response.text() // here, so that the timeout covers the body
 * })
 * ```
 */
export function circuitBreaker(options: CircuitBreakerOptions): CircuitBreaker {
  const { isDown, timeoutMs, threshold, holdMs, scope } = readOptions(options)
  // By client, so that a breaker in a module does not carry its counts from one test to the next.
  const countsByClient = new WeakMap<object, Map<string, number>>()

  return async (run, request) => {
    const host = checkCall(run, request)
    const counts = countsByClient.get(host.client) ?? new Map<string, number>()
    countsByClient.set(host.client, counts)
    const holdScope = host.isBatch ? 'queue' : scope
    const key = JSON.stringify([host.queue, holdScope === 'group' ? host.group : undefined])
    try {
      const result = await withTimeout(host, timeoutMs, request)
      counts.delete(key)
      return result
    } catch (cause) {
      if (host.signals.some(({ aborted }) => aborted) || !isOutage(cause, isDown)) throw cause
      if (increment(counts, key) < threshold) throw cause
      const outage = new RateLimited(holdMs, { cause, scope: holdScope, outage: true })
      if (host.mayRepeat) throw outage
      host.hold(outage)
      throw cause
    }
  }
}

interface Settings extends Pick<CircuitBreakerOptions, 'isDown'> {
  readonly timeoutMs: number
  readonly threshold: number
  readonly holdMs: number
  readonly scope: RateLimited['scope']
}

function readOptions(options: CircuitBreakerOptions): Settings {
  checkOptions('circuitBreaker()', options, OPTIONS)
  const { isDown, timeout, threshold = 5, hold = '30s', scope } = options
  if (!isFunction(isDown)) {
    const rule = 'pass a function that returns whether an error means that the provider is down.'
    throw new InvalidOptionError('isDown', isDown, rule)
  }
  return {
    isDown,
    timeoutMs: checkDuration('timeout', timeout),
    threshold: checkInteger('threshold', threshold, {
      min: 1,
      advice: 'pass an integer of at least 1.',
    }),
    holdMs: checkDuration('hold', hold, { max: MAX_HOLD_MS }),
    scope: checkScope(scope),
  }
}

function checkCall(run: unknown, request: unknown): BreakerHost {
  const host = breakerHostOf(run)
  if (host === undefined) {
    const rule =
      'pass the run, delivery or batch that the handler got from a worker of this version, also inside a step. In a test, use runHandler().'
    throw new InvalidOptionError('run', run, rule)
  }
  if (isFunction(request)) return host
  const rule = 'pass a function that makes the request: (signal) => fetch(url, { signal }).'
  throw new InvalidOptionError('request', request, rule)
}

/** Only the timeout ends the wait. After an abort of the run, a request that still succeeds keeps its result. */
async function withTimeout<T>(
  host: BreakerHost,
  timeoutMs: number,
  request: (signal: AbortSignal) => T | PromiseLike<T>,
): Promise<T> {
  const timeout = new AbortController()
  const signal = anySignal([...host.signals, timeout.signal])
  let result: T | undefined
  let cancelTimeout: (() => void) | undefined
  try {
    signal.throwIfAborted()
    const pending = Promise.resolve(request(signal))
    cancelTimeout = host.clock.after(timeoutMs, () => {
      host.onOverrun(pending)
      const message = `the request took longer than its timeout of ${timeoutMs} ms`
      timeout.abort(new DOMException(message, 'TimeoutError'))
    })
    result = await untilAborted(timeout.signal, pending)
    return result
  } finally {
    cancelTimeout?.()
    // The body of a response is still to be read, so an abort of the run must reach it.
    if (!(result instanceof Response)) signal[Symbol.dispose]()
  }
}

function isOutage(thrown: unknown, isDown: Settings['isDown']): boolean {
  // With these, the request has decided what happens to its job.
  if (controlErrorOf(thrown) !== undefined || rateLimitOf(thrown) !== undefined) return false
  const result = isDown(thrown)
  if (!isThenable(result)) return result
  // A promise is truthy, so every error would count.
  void Promise.allSettled([result])
  throw new InvalidOptionError('isDown', result, 'return true or false, not a promise.')
}

/** Returns the new count. A full map drops the count that has not changed for the longest time. */
function increment(counts: Map<string, number>, key: string): number {
  const count = (counts.get(key) ?? 0) + 1
  counts.delete(key)
  counts.set(key, count)
  const [oldest] = counts.keys()
  if (oldest !== undefined && counts.size > MAX_COUNTS) counts.delete(oldest)
  return count
}
