import type { Clock } from '../../../src/core/time/clock.ts'

export const OUTAGE_MS = 3_600_000
const FAILURE_INTERVAL = 20
const REQUESTS_IN_FLIGHT = 3

/** An operation of the provider. It takes effect once per idempotency key. */
export interface Service<Value = unknown, Result = void> {
  (value: Value, idempotencyKey?: string): Promise<Result>
  readonly applied: readonly Value[]
}

/**
 * It is down for an hour, and then fails every twentieth request. Those requests take effect and lose
 * their response, as do the first three of the outage.
 */
export interface Provider {
  service<Value = unknown, Result = void>(apply?: (value: Value) => Result): Service<Value, Result>
  /** A service that applies the body, or else the URL. During the outage, it responds with `status`. */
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
    async function call(value: unknown, key: string | symbol = Symbol()): Promise<unknown> {
      requests += 1
      if (isDown() && requests > REQUESTS_IN_FLIGHT) throw new ProviderError(503)
      if (!results.has(key)) {
        results.set(key, apply?.(value))
        applied.push(value)
      }
      if (isDown() || ++served % FAILURE_INTERVAL === 0) throw new ProviderError(504)
      return results.get(key)
    }
    return Object.assign(call, { applied })
  }

  return {
    service,
    http(statusWhenDown = 503) {
      const post = service<string, void>()
      return {
        post,
        async fetch(url, { body, headers } = {}) {
          const value = body ?? url
          if (typeof value !== 'string') throw new TypeError('expected a string as body or URL')
          const key = new Headers(headers).get('idempotency-key') ?? undefined
          const status = await post(value, key).then(
            () => 200,
            (error: ProviderError) => (error.status === 503 ? statusWhenDown : error.status),
          )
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

/** Adapts a service to a recipe that passes its key in an options object. */
export function withOptions(
  service: Service,
): (value: unknown, options: { idempotencyKey?: string }) => Promise<void> {
  return (value, { idempotencyKey }) => service(value, idempotencyKey)
}
