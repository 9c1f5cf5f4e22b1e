import { setTimeout as pause } from 'node:timers/promises'

export interface UntilOptions {
  /** Gives up after this many milliseconds: an upper bound for slow machines, not an expectation. Default 60 000. */
  readonly ms?: number | undefined
  /** Milliseconds between two calls. Default 10. */
  readonly every?: number | undefined
}

/** What is left of a type once what counts as "not yet" is taken out. */
export type Truthy<T> = T extends false | 0 | '' | null | undefined ? never : T

/**
 * Calls `look` until it returns something truthy, and returns that. An error of `look`
 * counts as "not yet", so that an assertion can be waited for; it is the cause when time is up.
 */
export async function until<T>(
  condition: () => T | Promise<T>,
  { ms = 60_000, every = 10 }: UntilOptions = {},
): Promise<Truthy<T>> {
  const end = performance.now() + ms
  let cause: unknown
  do {
    try {
      const result = await condition()
      if (isTruthy(result)) return result
      cause = undefined
    } catch (error) {
      cause = error
    }
    await pause(every)
  } while (performance.now() < end)
  throw new Error(`it did not happen within ${ms} ms: ${condition.toString()}`, { cause })
}

function isTruthy<T>(value: T): value is T & Truthy<T> {
  return Boolean(value)
}
