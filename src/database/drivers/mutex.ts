import { clearTimeout, setTimeout } from 'node:timers'
import { setImmediate } from 'node:timers/promises'

/** Runs `work` when nothing else holds the connection, in the order of the calls. */
export type RunExclusive = <T>(work: () => Promise<T>) => Promise<T>

/** A mutex for a connection that only Millrace uses. Each call of `work` is a turn. */
export function createMutex(): RunExclusive {
  let last: Promise<unknown> = Promise.resolve()
  return (work) => {
    const turn = last.then(work)
    last = turn.catch(() => {})
    return turn
  }
}

/**
 * Wraps the mutex of an in-process database. It responds in microtasks, so a loop of statements
 * would block timers and sockets, and leases would end without renewal. So this yields to the event
 * loop after every few statements.
 */
export function withYielding(enter: RunExclusive): RunExclusive {
  let taken = 0
  return async (work) => {
    const result = await enter(work)
    taken += 1
    if (taken % TURNS_PER_YIELD === 0) await setImmediate()
    return result
  }
}

// A statement takes about a millisecond.
const TURNS_PER_YIELD = 8

/**
 * Wraps the mutex of a connection that the application may hold forever. An application that calls
 * Millrace inside its own transaction, without passing it, waits for a turn that comes only after
 * that transaction. So work that has waited `timeoutMs`, while no other turn started or ended, is
 * rejected with the error that `createError` returns. It never runs, even if the connection becomes
 * free later.
 *
 * A long queue alone rejects nothing: every turn that ends shows that the connection makes
 * progress.
 */
export function withWaitTimeout(
  enter: RunExclusive,
  timeoutMs: number,
  createError: () => Error,
): RunExclusive {
  let progress = 0

  async function perform<T>(waiter: Waiter, work: () => Promise<T>): Promise<T> {
    clearTimeout(waiter.timer)
    if (waiter.isRejected) throw createError()
    progress += 1
    try {
      return await work()
    } finally {
      progress += 1
    }
  }

  function watch(waiter: Waiter, rejectWith: (error: Error) => void): void {
    const seen = progress
    waiter.timer = setTimeout(() => {
      if (progress !== seen) return watch(waiter, rejectWith)
      waiter.isRejected = true
      rejectWith(createError())
    }, timeoutMs)
  }

  return (work) =>
    new Promise((resolve, reject) => {
      const waiter: Waiter = { isRejected: false, timer: undefined }
      watch(waiter, reject)
      enter(() => perform(waiter, work))
        .finally(() => clearTimeout(waiter.timer))
        .then(resolve, reject)
    })
}

interface Waiter {
  isRejected: boolean
  timer: NodeJS.Timeout | undefined
}
