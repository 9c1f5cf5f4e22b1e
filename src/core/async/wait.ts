import type { Clock } from '../time/clock.ts'

/**
 * Resolves after `ms`, or as soon as `signal` aborts. It never rejects: the caller checks the signal.
 */
export function wait(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve()
  return new Promise((resolve) => {
    const done = (): void => {
      cancel()
      signal?.removeEventListener('abort', done)
      resolve()
    }
    const cancel = clock.after(ms, done)
    signal?.addEventListener('abort', done, { once: true })
  })
}

/** Settles as `work` does, or rejects as soon as the signal aborts. */
export function untilAborted<T>(signal: AbortSignal, work: T | PromiseLike<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = (): void => reject(signal.reason)
    signal.addEventListener('abort', stop, { once: true })
    Promise.resolve(work)
      .finally(() => signal.removeEventListener('abort', stop))
      .then(resolve, reject)
  })
}

/**
 * Lets a loop sleep until other code wakes it. If it is woken while it does not sleep, its next sleep
 * ends at once.
 */
export interface Sleeper {
  wake(): void
  /** Resolves with true when it is woken, or with false after `ms`. */
  sleep(ms: number): Promise<boolean>
}

export function createSleeper(clock: Clock): Sleeper {
  let isWoken = false
  let endSleep: (() => void) | undefined
  return {
    wake() {
      isWoken = true
      endSleep?.()
    },
    sleep(ms) {
      if (isWoken) {
        isWoken = false
        return Promise.resolve(true)
      }
      return new Promise((resolve) => {
        const cancel = clock.after(ms, finish)
        function finish(): void {
          cancel()
          endSleep = undefined
          resolve(isWoken)
          isWoken = false
        }
        endSleep = finish
      })
    },
  }
}
