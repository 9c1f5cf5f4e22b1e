import { setTimeout as pause } from 'node:timers/promises'

/** Calls a function until it does not throw, and returns its result. Without notifications that takes seconds. */
export async function shortly<T>(what: string, look: () => Promise<T> | T): Promise<T> {
  const end = performance.now() + WITHIN
  for (;;) {
    try {
      return await look()
    } catch (error) {
      if (performance.now() > end)
        throw new Error(`not within ${WITHIN} ms: ${what}`, { cause: error })
    }
    await pause(20)
  }
}

const WITHIN = 20_000
