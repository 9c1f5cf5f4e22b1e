import type { Clock } from '../../../src/core/time/clock.ts'

export const OUTAGE_MS = 3_600_000
const FAILURE_INTERVAL = 20
const REDIRECT_INTERVAL = 10
const REQUESTS_IN_FLIGHT = 3
// The positions of two requests to each service, counted from the recovery.
const HANGS_BEFORE_EFFECT = 1
const HANGS_AFTER_EFFECT = 2

/** An operation of the provider. It takes effect once per idempotency key. */
export interface Service<Value = unknown, Result = void> {
  (value: Value, idempotencyKey?: string, signal?: AbortSignal | null): Promise<Result>
  readonly applied: readonly Value[]
}

/**
 * It is down for an hour, and then fails every twentieth request. Those requests take effect and lose
 * their response, as do the first three of the outage. After the recovery, two requests to each service hang until
 * their signal aborts, or forever without one. One of them has taken effect.
 */
export interface Provider {
  service<Value = unknown, Result = void>(apply?: (value: Value) => Result): Service<Value, Result>
  /**
   * A service that applies the body, or else the URL. During the outage, it responds with `status`.
   * Instead of a 503, every tenth POST gets a redirect to a maintenance page.
   */
  http(status?: number): { readonly post: Service<string>; readonly fetch: typeof fetch }
  readonly requests: number
  readonly isDown: boolean
}

export class ProviderError extends Error {
  readonly status: number

  constructor(status: 503 | 504) {
    super(status === 503 ? 'the provider is down' : 'the response was lost')
    this.status = status
  }
}

export function createProvider(clock: Clock): Provider {
  const recoversAt = clock.now() + OUTAGE_MS
  const isDown = (): boolean => clock.now() < recoversAt
  let requests = 0

  function service<Value, Result>(apply?: (value: Value) => Result): Service<Value, Result>
  function service(apply?: (value: unknown) => unknown): Service<unknown, unknown> {
    const applied: unknown[] = []
    const results = new Map<string | symbol, unknown>()
    let served = 0
    async function call(
      value: unknown,
      key: string | symbol = Symbol(),
      signal?: AbortSignal | null,
    ): Promise<unknown> {
      requests += 1
      if (isDown() && requests > REQUESTS_IN_FLIGHT) throw new ProviderError(503)
      if (!isDown()) served += 1
      if (served === HANGS_BEFORE_EFFECT) return hang(signal)
      if (!results.has(key)) {
        results.set(key, apply?.(value))
        applied.push(value)
      }
      if (served === HANGS_AFTER_EFFECT) return hang(signal)
      if (isDown() || served % FAILURE_INTERVAL === 0) throw new ProviderError(504)
      return results.get(key)
    }
    return Object.assign(call, { applied })
  }

  return {
    service,
    http(statusWhenDown = 503) {
      const post = service<string, void>()
      let refusals = 0
      return {
        post,
        async fetch(url, { method, body, headers, signal, redirect = 'follow' } = {}) {
          const value = body ?? url
          if (typeof value !== 'string') throw new TypeError('expected a string as body or URL')
          const key = new Headers(headers).get('idempotency-key') ?? undefined
          const status = await post(value, key, signal).then(
            () => 200,
            (error: unknown) => {
              if (!(error instanceof ProviderError)) throw error
              return error.status === 503 ? statusWhenDown : error.status
            },
          )
          if (method === 'POST' && status === 503 && ++refusals % REDIRECT_INTERVAL === 0)
            return new Response(null, { status: redirect === 'follow' ? 200 : 302 })
          return new Response(null, { status, headers: { 'retry-after': '600' } })
        },
      }
    },
    get requests() {
      return requests
    },
    get isDown() {
      return isDown()
    },
  }
}

function hang(signal?: AbortSignal | null): Promise<never> {
  return new Promise((_resolve, reject) => {
    signal?.throwIfAborted()
    signal?.addEventListener('abort', () => reject(signal.reason))
  })
}

/** Adapts a service to a recipe that passes its key and signal in an options object. */
export function withOptions(
  service: Service,
): (value: unknown, options: { idempotencyKey?: string; signal?: AbortSignal }) => Promise<void> {
  return (value, { idempotencyKey, signal }) => service(value, idempotencyKey, signal)
}
