import type { Clock } from '../../core/time/clock.ts'

/** Whether the database refuses the logins of a client, and which workers depend on them. */
export interface LoginStatus {
  /** When the refusals began, in milliseconds since the epoch. Null: logins work, or none was tried recently. */
  readonly refusedSince: number | null
  readonly workers: readonly string[]
  /** Calls `onChange` when refusals begin or end. Returns a function that removes the worker. */
  addWorker(worker: string, onChange: () => void): () => void
  /** Records an attempt to connect. */
  record(isRefused: boolean): void
}

// A waiting transaction retries each second. A client that needs no new connection never learns that logins work again.
const REFUSAL_TTL_MS = 120_000

export function createLoginStatus(clock: Clock): LoginStatus {
  const listeners = new Map<string, () => void>()
  let since: number | null = null
  let lastRefusedAt = 0
  const refusedSince = (): number | null =>
    clock.elapsed() - lastRefusedAt < REFUSAL_TTL_MS ? since : null

  return {
    get refusedSince() {
      return refusedSince()
    },
    get workers() {
      return [...listeners.keys()]
    },
    addWorker(worker, onChange) {
      listeners.set(worker, onChange)
      return () => void listeners.delete(worker)
    },
    record(isRefused) {
      const before = since
      since = isRefused ? (refusedSince() ?? Math.round(clock.now())) : null
      if (isRefused) lastRefusedAt = clock.elapsed()
      if (since !== before) for (const onChange of listeners.values()) onChange()
    },
  }
}
