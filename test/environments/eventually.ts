import { setTimeout as pause } from 'node:timers/promises'

/** Calls a function until it does not throw, and returns its result. Without notifications that takes seconds. */
export async function eventually<T>(what: string, query: () => Promise<T> | T): Promise<T> {
  const end = performance.now() + TIMEOUT_MS
  for (;;) {
    try {
      return await query()
    } catch (error) {
      if (performance.now() > end)
        throw new Error(`timed out after ${TIMEOUT_MS} ms: ${what}`, { cause: error })
    }
    await pause(20)
  }
}

const TIMEOUT_MS = 60_000
