import { hasGroup, queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { Clock } from '../../../core/time/clock.ts'
import type { Slot } from '../../../jobs/inspect/explain/capacity-statements.ts'
import { createDueTimes } from '../discovery/due-times.ts'
import type { JobsLeft } from './limit-statements.ts'

/**
 * The limited queues and groups from which a claim would take nothing now. One that has used up its rate, or is on
 * hold, waits until the time that its last claim returned. A full one waits until one of its runs is recorded here,
 * another worker offers a slot, or a second has passed. New jobs end no wait, so a full queue causes few claims.
 *
 * The wait of a queue applies to all its groups. Times are by `Clock.elapsed`.
 */
export interface LimitWaits {
  has(queue: StoredQueue): boolean
  /** The queue and those of its groups that wait. */
  namesIn(queue: string): readonly StoredQueue[]
  /** The separate waits of the jobs with such a slot. `add`, `freeSlot`, `clear` and `close` apply to them too. */
  of(slot: Slot): LimitWaits
  /** By the last claim. A worker without a free slot makes none, so the wait may be over. */
  wasFull(queue: StoredQueue): boolean
  /** A claim starts. A slot that is freed until it returns may be missing from its count. */
  beginClaim(): void
  /** The claim has returned. */
  record(
    queue: string,
    claim: {
      readonly reports: readonly LimitReport[]
      readonly jobs: number
      readonly countsJobs?: boolean
    },
  ): void
  /** A free slot does not end this wait. */
  add(queue: StoredQueue, ms: number): void
  /** It waits as if it were full. Jobs that have a slot do not wait. */
  addUntilFreeSlot(queue: StoredQueue, ms: number): void
  /** A slot of this queue or group is free. Returns whether that has ended a wait. */
  freeSlot(queue: StoredQueue): boolean
  /** Ends the waits of a queue and its groups, or all waits. */
  clear(queue?: string): void
  /** Calls the listener for each wait that ends. */
  watch(listener: (queue: StoredQueue) => void): void
  /** Removes all listeners. */
  unwatch(): void
  close(): void
}

/** A queue or a group after a claim: see `LimitState`. */
export interface LimitReport {
  readonly queue: StoredQueue
  readonly isFull: boolean
  readonly waitMs: number
  readonly slackMs: number
  readonly left: JobsLeft
  readonly concurrency: number | null
}

export interface LimitWaitsOptions {
  readonly clock: Clock
  /** A number in [0, 1). */
  readonly random: () => number
  /** Called when the time of a wait is over. Without it there is no timer, and only `clear` ends such waits. */
  readonly onElapsed?: (() => void) | undefined
}

interface Wait {
  readonly until: number
  readonly isFull: boolean
}

// Finds the slots that other workers and recovery have freed.
const FULL_WAIT_MS = { min: 700, max: 950 }
// Waiting workflows can fill any number of groups for days, so the wait grows with their number.
const FULL_GROUPS_PER_WAIT = 500
const MAX_FULL_WAITS = 30
const LOCKED_WAIT_MS = 1_000
// Workers that wait for the same token wake at different times, so that each has a chance.
const MAX_JITTER_MS = 25
const MAX_BACKOFF_MS = 1_000
const MAX_SLEEP_MS = 3_600_000

export function createLimitWaits({ clock, random, onElapsed }: LimitWaitsOptions): LimitWaits {
  const waits = new Map<StoredQueue, Wait>()
  const ofSlots = new Map<Slot, LimitWaits>()
  const ends = createDueTimes()
  const listeners: ((queue: StoredQueue) => void)[] = []
  /** For each queue, how many claims in a row found that other workers had taken the tokens. */
  const misses = new Map<string, number>()
  /** For each queue, the names that were full after its last claim. */
  const lastFull = new Map<string, readonly StoredQueue[]>()
  const freedDuringClaim = new Set<StoredQueue>()
  let isClaiming = false
  let timer: { readonly at: number; readonly cancel: () => void } | undefined
  let isClosed = false

  function set(queue: StoredQueue, ms: number, isFull: boolean): void {
    const until = clock.elapsed() + ms
    waits.set(queue, { until, isFull })
    if (onElapsed === undefined) return
    ends.add(until, queue)
    schedule()
  }

  function schedule(): void {
    const at = ends.first
    if (at === null || isClosed || (timer !== undefined && timer.at <= at)) return
    timer?.cancel()
    const delay = Math.min(MAX_SLEEP_MS, Math.max(1, Math.ceil(at - clock.elapsed())))
    timer = { at, cancel: clock.after(delay, endElapsed) }
  }

  function endElapsed(): void {
    timer = undefined
    const now = clock.elapsed()
    // The heap also has the times of waits that were replaced or have ended.
    const elapsed = ends.until(now).filter((queue) => (waits.get(queue)?.until ?? now + 1) <= now)
    for (const queue of elapsed) end(queue)
    schedule()
    if (elapsed.length > 0) onElapsed?.()
  }

  function end(queue: StoredQueue): void {
    if (waits.delete(queue)) for (const listener of listeners) listener(queue)
  }

  const isFull = (queue: StoredQueue): boolean => waits.get(queue)?.isFull === true

  return {
    has: (queue) => waits.has(queue),
    namesIn: (queue) => [...waits.keys()].filter((name) => queueOf(name) === queue),
    of(slot) {
      const own = ofSlots.get(slot) ?? createLimitWaits({ clock, random, onElapsed })
      ofSlots.set(slot, own)
      if (isClosed) own.close()
      return own
    },
    wasFull: (name) =>
      isFull(name) ||
      [...ofSlots.values()].some((each) => each.wasFull(name)) ||
      lastFull.get(queueOf(name))?.includes(name) === true,
    beginClaim() {
      isClaiming = true
      freedDuringClaim.clear()
    },
    record(queue, { reports, jobs, countsJobs = false }) {
      isClaiming = false
      lastFull.set(
        queue,
        reports.flatMap((each) => (each.isFull ? [each.queue] : [])),
      )
      if (reports.length === 0) set(queue, LOCKED_WAIT_MS, false)
      // With many workers most claims miss. The delay grows until there are about as many claims as tokens.
      const missed = jobs > 0 ? 0 : (misses.get(queue) ?? 0) + 1
      if (missed === 0) misses.delete(queue)
      else if (reports.some(({ waitMs }) => waitMs > 0)) misses.set(queue, missed)
      const backoffMs = random() * Math.min(MAX_BACKOFF_MS, missed * MAX_JITTER_MS)
      const jitter = random()
      const fullMs = FULL_WAIT_MS.min + jitter * (FULL_WAIT_MS.max - FULL_WAIT_MS.min)
      const rounds = countsJobs
        ? Math.min(MAX_FULL_WAITS, 1 + Math.floor(waits.size / FULL_GROUPS_PER_WAIT))
        : 1
      for (const report of reports) {
        const { queue: name, waitMs } = report
        // A wait that `add` has set meanwhile stays.
        if (waits.has(name)) continue
        // A group without due jobs is forgotten. There may be one for each order.
        if (waitMs > 0 && (report.left !== 'none' || !hasGroup(name)))
          set(
            name,
            Math.max(backoffMs, waitMs + jitter * Math.min(MAX_JITTER_MS, report.slackMs / 2)),
            false,
          )
        else if (report.isFull && !freedDuringClaim.has(name))
          set(name, hasGroup(name) ? fullMs * rounds : fullMs, true)
      }
    },
    add(queue, ms) {
      set(queue, ms, false)
      for (const each of ofSlots.values()) each.add(queue, ms)
    },
    addUntilFreeSlot: (queue, ms) => set(queue, ms, true),
    freeSlot(stored) {
      const names = [stored, queueOf(stored)]
      if (isClaiming) for (const name of names) freedDuringClaim.add(name)
      const full = names.filter(isFull)
      for (const name of full) end(name)
      let hasEnded = full.length > 0
      for (const each of ofSlots.values()) hasEnded = each.freeSlot(stored) || hasEnded
      return hasEnded
    },
    clear(queue) {
      for (const each of ofSlots.values()) each.clear(queue)
      if (queue !== undefined) for (const map of [misses, lastFull]) map.delete(queue)
      for (const name of waits.keys()) if (queue === undefined || queueOf(name) === queue) end(name)
    },
    watch: (listener) => void listeners.push(listener),
    unwatch: () => void listeners.splice(0),
    close() {
      for (const each of ofSlots.values()) each.close()
      isClosed = true
      timer?.cancel()
    },
  }
}
