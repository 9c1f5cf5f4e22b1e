import { DatabaseError } from '../../errors.ts'
import type { Executor, Lane } from './executor.ts'
import type { Purpose } from './lane-traits.ts'

/**
 * Several connections of one purpose, for work that may wait for a transaction of the application.
 * Each runs one piece of work at a time; when all are busy, work waits for the first free one.
 * Connections open when they are needed.
 */
export interface LanePool {
  /** Runs `work` once. To retry, call `run` again, so that others get the connection in between. */
  run<T>(work: (lane: Lane) => Promise<T>): Promise<T>
}

interface Waiter {
  readonly resolve: (index: number) => void
  readonly reject: (error: unknown) => void
}

const MAX_LANES = 4

export function createLanePool(executor: Executor, purpose: Purpose): LanePool {
  // The embedded database has one connection, and its driver limits how long statements wait for
  // it.
  if (executor.engine.isSingleConnection) return { run: (work) => work(executor.lane(purpose)) }
  const free = Array.from({ length: MAX_LANES }, (_, index) => index)
  const waiting: Waiter[] = []

  // How many times in a row no connection could be opened.
  let rejections = 0

  function release(index: number, isWorking: boolean): void {
    const next = waiting.shift()
    if (next !== undefined) next.resolve(index)
    else if (isWorking) free.unshift(index)
    else free.push(index)
  }

  /**
   * If no connection can be opened, all waiting work is rejected at once and not one after another.
   */
  function rejectAll(error: DatabaseError): void {
    const facts = { sqlstate: null, statement: null, retryable: true, outcomeUnknown: false }
    const all = waiting.splice(0)
    for (const each of all) each.reject(new DatabaseError(error.message, facts, { cause: error }))
  }

  return {
    async run(work) {
      const index =
        free.shift() ??
        (await new Promise<number>((resolve, reject) => waiting.push({ resolve, reject })))
      let isWorking = true
      try {
        const result = await work(executor.lane(purpose, index))
        rejections = 0
        return result
      } catch (error) {
        isWorking = !hadNoConnection(error)
        rejections = isWorking ? 0 : rejections + 1
        if (hadNoConnection(error) && rejections >= MAX_LANES) rejectAll(error)
        throw error
      } finally {
        release(index, isWorking)
      }
    },
  }
}

/** True if no statement was sent, because there was no connection. */
function hadNoConnection(error: unknown): error is DatabaseError {
  return error instanceof DatabaseError && error.statement === null
}
