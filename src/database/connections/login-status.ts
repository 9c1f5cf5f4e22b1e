import type { Clock } from '../../core/time/clock.ts'

/** Whether the database rejects the logins of a client, and which workers depend on them. */
export interface LoginStatus {
  /** When the failures began, in milliseconds since the epoch. Null: logins work, or none was tried recently. */
  readonly failingSince: number | null
  readonly workers: readonly string[]
  /** Calls `onChange` when failures begin or end. Returns a function that removes the worker. */
  addWorker(worker: string, onChange: () => void): () => void
  /** Records an attempt to connect. */
  record(hasFailed: boolean): void
}

// A waiting transaction retries each second. A client that needs no new connection never learns that logins work again.
const FAILURE_TTL_MS = 120_000

export function createLoginStatus(clock: Clock): LoginStatus {
  const listeners = new Map<string, () => void>()
  let since: number | null = null
  let lastFailedAt = 0
  const failingSince = (): number | null =>
    clock.elapsed() - lastFailedAt < FAILURE_TTL_MS ? since : null

  return {
    get failingSince() {
      return failingSince()
    },
    get workers() {
      return [...listeners.keys()]
    },
    addWorker(worker, onChange) {
      listeners.set(worker, onChange)
      return () => void listeners.delete(worker)
    },
    record(hasFailed) {
      const before = since
      since = hasFailed ? (failingSince() ?? Math.round(clock.now())) : null
      if (hasFailed) lastFailedAt = clock.elapsed()
      if (since !== before) for (const onChange of listeners.values()) onChange()
    },
  }
}
