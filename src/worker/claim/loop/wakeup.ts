import type { Clock } from '../../../core/time/clock.ts'
import { createSleeper } from '../../../core/async/wait.ts'
import type { Slots } from '../capacity/slots.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'

/**
 * What the claim loop sleeps on. Every part of the worker may have it, since it calls none of them:
 * `wake` when a job may be due, `slotFreed` when a run has ended.
 */
export interface Wakeup {
  /** The loop sleeps and knows of no due job, so that a new one may start at once. */
  isIdle: boolean
  /** The loop found no free slot when it last checked. */
  isFull: boolean
  wake(): void
  /** A job is due in this queue. */
  wakeFor(queue: StoredQueue): void
  /** The same at a time in the next few milliseconds. Unlike `wakeAt`, it remembers every call. */
  wakeForAt(queue: StoredQueue, time: number): void
  wakeAt(time: number): void
  /** Wakes the loop without a reason, so that it only checks. */
  checkAfter(delay: CheckDelay): void
  /** The same at a time. Later calls do not postpone it. */
  checkAt(time: number): void
  slotFreed(): void
  /** The queues that `wakeFor` named since the last call; `'all'` if there was another reason. */
  takeReasons(): ReadonlySet<StoredQueue> | 'all'
  /** True when woken, false when the time has elapsed. */
  sleep(ms: number): Promise<boolean>
  /** Cancels the timers, which would keep the process alive. */
  close(): void
}

export interface CheckDelay {
  readonly ms: number
  /** Later calls postpone the check up to this time. */
  readonly maxMs: number
}

export interface WakeupOptions {
  readonly clock: Clock
  readonly slots: Pick<Slots, 'free' | 'caps' | 'hasBecomeIdle'>
}

export function createWakeup({ clock, slots }: WakeupOptions): Wakeup {
  const sleeper = createSleeper(clock)
  let reasons: Set<StoredQueue> | 'all' = 'all'
  const wakeTimer = createEarliestTimer(clock, () => wakeup.wake())
  const checkTimer = createEarliestTimer(clock, wakeLoop)
  const queueTimer = createEarliestTimer(clock, wakeForDueQueues)
  const queuesByTime = new Map<number, Set<StoredQueue>>()
  let checkAt = 0
  let checkBy = Number.POSITIVE_INFINITY
  let cancelCheck: (() => void) | undefined

  function wakeLoop(): void {
    wakeup.isIdle = false
    sleeper.wake()
  }

  function wakeForDueQueues(): void {
    const now = clock.now()
    for (const [time, queues] of queuesByTime) {
      if (time > now) queueTimer.set(time)
      else {
        queuesByTime.delete(time)
        for (const queue of queues) wakeup.wakeFor(queue)
      }
    }
  }

  function check(): void {
    const rest = checkAt - clock.elapsed()
    cancelCheck = rest > 0 ? clock.after(rest, check) : undefined
    if (rest > 0) return
    checkBy = Number.POSITIVE_INFINITY
    wakeLoop()
  }

  const wakeup: Wakeup = {
    isIdle: false,
    isFull: false,
    wake() {
      reasons = 'all'
      wakeLoop()
    },
    wakeFor(queue) {
      if (reasons !== 'all') reasons.add(queue)
      wakeLoop()
    },
    wakeForAt(queue, time) {
      queuesByTime.set(time, (queuesByTime.get(time) ?? new Set<StoredQueue>()).add(queue))
      queueTimer.set(time)
    },
    wakeAt: wakeTimer.set,
    checkAt: checkTimer.set,
    checkAfter({ ms, maxMs }) {
      const now = clock.elapsed()
      checkBy = Math.min(checkBy, now + maxMs)
      checkAt = Math.min(checkBy, now + ms)
      cancelCheck ??= clock.after(ms, check)
    },
    slotFreed() {
      if ((wakeup.isFull && slots.free() > 0) || slots.caps.hasReopened() || slots.hasBecomeIdle())
        wakeup.wake()
    },
    takeReasons() {
      const taken = reasons
      reasons = new Set()
      return taken
    },
    sleep: sleeper.sleep,
    close() {
      wakeTimer.cancel()
      checkTimer.cancel()
      queueTimer.cancel()
      cancelCheck?.()
    },
  }
  return wakeup
}

/** Keeps only the earliest time. The loop reads the later ones from the database after it woke. */
function createEarliestTimer(
  clock: Clock,
  callback: () => void,
): { readonly set: (time: number) => void; readonly cancel: () => void } {
  let earliest = Number.POSITIVE_INFINITY
  let cancel: (() => void) | undefined
  return {
    set(time) {
      if (time >= earliest) return
      cancel?.()
      earliest = time
      cancel = clock.after(time - clock.now(), () => {
        earliest = Number.POSITIVE_INFINITY
        callback()
      })
    },
    cancel: () => cancel?.(),
  }
}
