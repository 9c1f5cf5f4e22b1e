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
  readonly isIdle: boolean
  /** How often `wakeFor` was called. */
  readonly hints: number
  markIdle(): void
  /** A job may be waiting. Waking the loop implies this. */
  markActive(): void
  /** Returns whether `free` is 0. If so, `slotFreed` wakes the loop, until a later call reports free slots. */
  watchIfFull(free: number): boolean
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
  let isFull = false
  let delayed: { at: number; latest: number; cancel: () => void } | undefined

  function wakeLoop(): void {
    wakeup.markActive()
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
    const now = clock.elapsed()
    if (delayed !== undefined && delayed.at > now)
      delayed.cancel = clock.after(delayed.at - now, check)
    else {
      delayed = undefined
      wakeLoop()
    }
  }

  const wakeup: Wakeup & { isIdle: boolean; hints: number } = {
    isIdle: false,
    hints: 0,
    markIdle: () => void (wakeup.isIdle = true),
    markActive: () => void (wakeup.isIdle = false),
    watchIfFull: (free) => (isFull = free === 0),
    wake() {
      reasons = 'all'
      wakeLoop()
    },
    wakeFor(queue) {
      wakeup.hints += 1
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
      const latest = Math.min(delayed?.latest ?? Number.POSITIVE_INFINITY, now + maxMs)
      const cancel = delayed?.cancel ?? clock.after(ms, check)
      delayed = { at: Math.min(latest, now + ms), latest, cancel }
    },
    slotFreed() {
      if ((isFull && slots.free() > 0) || slots.caps.hasReopened() || slots.hasBecomeIdle())
        wakeup.wake()
    },
    takeReasons() {
      const taken = reasons
      reasons = new Set()
      return taken
    },
    sleep: sleeper.sleep,
    close() {
      for (const timer of [wakeTimer, checkTimer, queueTimer, delayed]) timer?.cancel()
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
