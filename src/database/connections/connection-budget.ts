/**
 * Divides `open({ connections: n })`. Three connections are reserved: one listens, and the lanes `renew` and
 * `enqueue` have one each. Everything else needs a permit for one of the others.
 *
 * A lane that gets no permit sends its statements over one of the two reserved lanes, so it never waits for one.
 * A transaction of a handler does wait, and lanes and idle transaction sessions hand their permits over to it.
 */
export interface ConnectionBudget {
  /** Null: there is no budget, and a permit is always free. */
  readonly max: number | null
  /** A permit, if one is free. */
  tryAcquire(): Permit | undefined
  /** Waits for a permit, in the order of the calls. Rejects with the reason of the signal. */
  acquire(signal: AbortSignal): Promise<Permit>
  /** Whether `acquire` would return without waiting for a transaction. */
  readonly isAvailable: boolean
}

export interface Permit {
  /** To be called once the connection is closed. Idempotent. */
  release(): void
  /**
   * Marks the permit as evictable. If someone else needs it, `evict` is called: it closes the
   * connection, then releases.
   */
  offer(evict: () => void): void
  /** Withdraws the offer. */
  keep(): void
}

const RESERVED_CONNECTIONS = 3
/** A transaction needs one more. */
export const MIN_CONNECTIONS: number = RESERVED_CONNECTIONS + 1

export function createConnectionBudget(max: number | null): ConnectionBudget {
  let free = max === null ? Number.POSITIVE_INFINITY : max - RESERVED_CONNECTIONS
  const waiters = new Set<(permit: Permit) => void>()
  const offered = new Map<Permit, () => void>()
  const evicted = new Set<Permit>()

  function createPermit(): Permit {
    let isReleased = false
    const permit: Permit = {
      release() {
        if (isReleased) return
        isReleased = true
        offered.delete(permit)
        evicted.delete(permit)
        const [next] = waiters
        if (next === undefined) free += 1
        else next(createPermit())
      },
      offer(evict) {
        if (isReleased || evicted.has(permit)) return
        offered.set(permit, evict)
        evictForWaiters()
      },
      keep: () => void offered.delete(permit),
    }
    return permit
  }

  function evictForWaiters(): void {
    for (const [permit, evict] of offered) {
      if (evicted.size >= waiters.size) return
      offered.delete(permit)
      evicted.add(permit)
      evict()
    }
  }

  function tryAcquire(): Permit | undefined {
    if (free === 0) return undefined
    free -= 1
    return createPermit()
  }

  function wait(signal: AbortSignal): Promise<Permit> {
    return new Promise((resolve, reject) => {
      function grant(permit: Permit): void {
        waiters.delete(grant)
        signal.removeEventListener('abort', abort)
        resolve(permit)
      }
      function abort(): void {
        waiters.delete(grant)
        reject(signal.reason)
      }
      signal.throwIfAborted()
      signal.addEventListener('abort', abort, { once: true })
      waiters.add(grant)
      evictForWaiters()
    })
  }

  return {
    max,
    tryAcquire,
    acquire: async (signal) => tryAcquire() ?? wait(signal),
    get isAvailable() {
      return free > 0 || offered.size + evicted.size > waiters.size
    },
  }
}
