import { afterRealTime } from '../../core/time/clock.ts'
import { ClosedError } from '../../errors.ts'
import type { Mill } from '../../index.ts'
import { waitRealTime } from '../../worker/real-time.ts'
import { ignoreRejections, MAX_TIMER_MS, redirectClient, watchTimers } from './application.ts'
import { crashScope } from './points.ts'
import type { Relay } from './relay/connection.ts'

/**
 * Keeps handlers that outlive their case from reaching the application's real queue.
 *
 * It ends with the test, after their short timers have fired. A permanent guard would also refuse live calls, because a shared
 * limiter can make those in the async context of a dead handler.
 */
export interface LateCallGuard {
  /** Late calls now go to the client of this case, which rejects them once it is closed. */
  onCaseEnd(client: Mill): void
  close(): Promise<void>
}

// Ends the wait for a timer that starts itself again.
const MAX_WAIT_MS = MAX_TIMER_MS + 100
const POLL_INTERVAL_MS = 5
const QUIET_POLLS = 4

export function guardLateCalls(client: Mill, relay: Relay | undefined): LateCallGuard {
  const prototype: object = Object.getPrototypeOf(client)
  const original: object = Object.create(prototype, Object.getOwnPropertyDescriptors(client))
  const timers = watchTimers()
  let ended: Mill | undefined
  let hasLateCall = false

  function memberOf(key: string): unknown {
    if (ended === undefined || !(key in ended) || crashScope.getStore() === undefined)
      return Reflect.get(original, key, client)
    hasLateCall = true
    const member: unknown = Reflect.get(ended, key)
    return typeof member === 'function' ? member.bind(ended) : member
  }

  const guarded = {}
  for (const key of [client, prototype].flatMap((each) => Object.getOwnPropertyNames(each)))
    if (!(key in guarded))
      Object.defineProperty(guarded, key, {
        get: () => memberOf(key),
        set(value) {
          Reflect.set(original, key, value)
        },
        configurable: true,
      })
  const restoreClient = redirectClient(client, guarded)
  const restoreRejections = ignoreRejections(
    (reason) => hasLateCall && reason instanceof ClosedError,
  )

  // A listener may read from the database between its timer and its enqueue.
  const isBusy = (): boolean =>
    timers.hasUnfired() || [...(relay?.connections ?? [])].some((each) => each.isBusy())

  return {
    onCaseEnd: (each) => void (ended = each),
    async close() {
      let isOverdue = false
      const cancelTimer = afterRealTime(MAX_WAIT_MS, () => (isOverdue = true))
      for (let quiet = 0; quiet < QUIET_POLLS && !isOverdue;) {
        await waitRealTime(POLL_INTERVAL_MS)
        quiet = isBusy() ? 0 : quiet + 1
      }
      cancelTimer()
      timers.close()
      restoreClient()
      restoreRejections()
    },
  }
}
