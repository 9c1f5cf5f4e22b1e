import { useState } from 'preact/hooks'
import { ApiError } from './api-error.ts'

/**
 * The state that a dialog shows, and that its action names. Polling does not change it. If the action that is passed to
 * `watch` is refused as a conflict, it becomes the current state, so that the operator can decide again.
 */
export function useSeen<T extends object>(
  initial: T,
): readonly [seen: T, watch: (action: Promise<unknown>) => Promise<void>] {
  const [seen, setSeen] = useState(initial)
  async function watch(action: Promise<unknown>): Promise<void> {
    try {
      await action
    } catch (error) {
      // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- server and page are built together
      if (error instanceof ApiError && error.current !== undefined) setSeen(error.current as T)
      throw error
    }
  }
  return [seen, watch]
}
