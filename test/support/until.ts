import { setTimeout as pause } from 'node:timers/promises'

export interface UntilOptions {
  /** Gives up after this many milliseconds: an upper bound for slow machines, not an expectation. Default 60 000. */
  readonly ms?: number | undefined
  /** Milliseconds between two calls. Default 10. */
  readonly every?: number | undefined
}

/** `T` without its falsy values. */
export type Truthy<T> = T extends false | 0 | '' | null | undefined ? never : T

/**
 * Polls `condition` until it returns a truthy value, and returns that. An error counts as "not
 * yet", so that an assertion can be waited for; it becomes the cause of the timeout error.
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
  throw new Error(`the condition was not met within ${ms} ms: ${condition.toString()}`, { cause })
}

function isTruthy<T>(value: T): value is T & Truthy<T> {
  return Boolean(value)
}
