import type { Clock } from '../time/clock.ts'
import { createSleeper } from './wait.ts'

/** Work that goes on beside everything else, until it is stopped. */
export interface BackgroundLoop {
  /** Resolves after `stop`, when the work under way has ended. */
  run(): Promise<void>
  /** Ends the pause under way, or the next one. */
  wake(): void
  stop(): void
  readonly isStopped: boolean
}

/** Calls `work` again and again, after the pause in milliseconds that it answers, or sooner when woken. */
export function createBackgroundLoop(clock: Clock, work: () => Promise<number>): BackgroundLoop {
  const sleeper = createSleeper(clock)
  let isStopped = false
  return {
    async run() {
      while (!isStopped) await sleeper.sleep(await work())
    },
    wake: sleeper.wake,
    stop() {
      isStopped = true
      sleeper.wake()
    },
    get isStopped() {
      return isStopped
    },
  }
}
