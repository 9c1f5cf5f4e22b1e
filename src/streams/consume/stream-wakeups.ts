import type { Clock } from '../../core/time/clock.ts'
import { createSleeper } from '../../core/async/wait.ts'
import type { Sleeper } from '../../core/async/wait.ts'
import type { WakeHint } from '../../database/notifier/hint.ts'
import type { Notifier } from '../../database/notifier/notifier.ts'

/**
 * Wakes readers of this client when a notification concerns them. Notifications may get lost, so a
 * reader also polls, every `pollMs`.
 */
export interface StreamWakeups {
  /**
   * Creates a sleeper that wakes up for each notification for which `isRelevant` returns true.
   * After lost notifications it gets one of type `resync`.
   */
  subscribe(isRelevant: (hint: WakeHint) => boolean): StreamWakeup
}

export interface StreamWakeup extends Sleeper, Disposable {
  /** How long to sleep at most, in milliseconds: longer while notifications arrive. */
  readonly pollMs: number
}

const LISTENING_POLL_INTERVAL_MS = 30_000
const POLL_INTERVAL_MS = 1_000

export function createStreamWakeups(clock: Clock, notifier: () => Notifier): StreamWakeups {
  return {
    subscribe(isRelevant) {
      const source = notifier()
      const sleeper = createSleeper(clock)
      const unsubscribe = source.subscribe((hint) => {
        if (isRelevant(hint)) sleeper.wake()
      })
      return {
        ...sleeper,
        get pollMs() {
          return source.isListening ? LISTENING_POLL_INTERVAL_MS : POLL_INTERVAL_MS
        },
        [Symbol.dispose]: unsubscribe,
      }
    },
  }
}
