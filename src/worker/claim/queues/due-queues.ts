import type { Clock } from '../../../core/time/clock.ts'
import { createDueTimes } from './due-times.ts'

/**
 * Remembers which queues may have due jobs, for a worker that serves more queues than a claim can
 * probe. It knows this from notifications, from searches and from its own claims. What is missing
 * here is found by the next search.
 *
 * The queues take turns. One that returned jobs and may have more goes to the end, so that a busy
 * queue does not keep the others waiting. One that has no more jobs is removed.
 *
 * Here a probe, which is a lane of kinds in a priority of a queue, is a number.
 */
export interface DueQueues {
  /**
   * The queue has a job due then, in these probes; by default in any. Returns whether that was not known
   * yet.
   */
  add(queue: string, due: number, probes?: readonly number[]): boolean
  /**
   * The first queues that may be probed now, within the limits on queues and on their total probes.
   */
  next(budget: ClaimBudget, mayProbe: MayProbe): readonly string[]
  /** The probes in which the queue may have due jobs. */
  probesOf(queue: string): readonly number[]
  /**
   * A claim starts. What is added until it returns is kept, because the claim may not have seen those jobs.
   *
   */
  beginScan(): void
  /** A claim has returned, with this result for each queue that it probed. */
  scanned(results: ReadonlyMap<string, QueueResult>): void
  /** The queues that returned all their due jobs. When their next jobs are due is not known. */
  readonly emptied: ReadonlySet<string>
  /** Removes and returns up to `limit` of them, to query when their next jobs are due. */
  takeEmptied(limit: number): readonly string[]
  /** Puts them back after that query failed. */
  restoreEmptied(emptied: readonly string[]): void
  /** The queues that returned jobs and may have more. */
  readonly busy: ReadonlySet<string>
  /** The few queues that returned jobs last, the latest at the end. */
  readonly recent: ReadonlySet<string>
  /** When the next job is due in a queue that has no due jobs now; null if none is known. */
  readonly nextDue: number | null
}

export type MayProbe = (queue: string, probes: readonly number[]) => boolean

export interface ClaimBudget {
  readonly queues: number
  readonly probes: number
}

export interface QueueResult {
  readonly returnedJobs: boolean
  /** The probes that were made and have no more due jobs. */
  readonly empty: ReadonlySet<number>
}

const MAX_RECENT = 10

export function createDueQueues(clock: Pick<Clock, 'now'>, probes: number): DueQueues {
  const all = Array.from({ length: probes }, (_, probe) => probe)
  /**
   * The queues that may have due jobs, in the order of their turns, each with the probes that may find
   * them.
   */
  const dueNow = new Map<string, readonly number[]>()
  const dueLater = new Map<string, number>()
  const byTime = createDueTimes()
  const emptied = new Set<string>()
  const busy = new Set<string>()
  const recent = new Set<string>()
  let addedSinceScan = new Set<string>()

  function addDue(queue: string, added: readonly number[]): boolean {
    addedSinceScan.add(queue)
    const known = dueNow.get(queue)
    if (known === undefined) {
      dueNow.set(queue, added)
      return true
    }
    const missing = added.filter((probe) => !known.includes(probe))
    if (missing.length > 0) dueNow.set(queue, [...known, ...missing])
    return missing.length > 0
  }

  function addLater(queue: string, due: number): boolean {
    if (due === Number.POSITIVE_INFINITY || (dueLater.get(queue) ?? due + 1) <= due) return false
    dueLater.set(queue, due)
    byTime.add(due, queue)
    return true
  }

  /** Queues whose next job has become due since the last call. */
  function promoteDue(): void {
    const now = clock.now()
    for (const queue of byTime.until(now)) {
      // `byTime` may have a queue several times. Only the time in `dueLater` counts.
      if ((dueLater.get(queue) ?? now + 1) > now) continue
      dueLater.delete(queue)
      addDue(queue, all)
    }
  }

  function remember(queue: string): void {
    recent.delete(queue)
    recent.add(queue)
    const [first = queue] = recent
    if (recent.size > MAX_RECENT) recent.delete(first)
  }

  function removeEmpty(queue: string): void {
    dueNow.delete(queue)
    busy.delete(queue)
    emptied.add(queue)
  }

  return {
    add: (queue, due, where = all) =>
      due <= clock.now() ? addDue(queue, where) : addLater(queue, due),
    next(budget, mayProbe) {
      promoteDue()
      const found: string[] = []
      let probeCount = 0
      for (const [queue, where] of dueNow) {
        if (found.length >= budget.queues || probeCount >= budget.probes) break
        if (!mayProbe(queue, where)) continue
        found.push(queue)
        probeCount += where.length
      }
      return found
    },
    probesOf: (queue) => dueNow.get(queue) ?? all,
    beginScan() {
      addedSinceScan = new Set()
    },
    scanned(results) {
      for (const [queue, { returnedJobs, empty }] of results) {
        if (returnedJobs) remember(queue)
        const known = dueNow.get(queue) ?? all
        const left = addedSinceScan.has(queue) ? known : known.filter((probe) => !empty.has(probe))
        if (left.length === 0) {
          removeEmpty(queue)
          continue
        }
        // It goes to the end only if it returned jobs. Otherwise it keeps its turn.
        if (returnedJobs) {
          dueNow.delete(queue)
          busy.add(queue)
        }
        dueNow.set(queue, left)
      }
    },
    emptied,
    takeEmptied(limit) {
      const taken = [...emptied].slice(0, limit)
      for (const queue of taken) emptied.delete(queue)
      return taken
    },
    restoreEmptied(taken) {
      for (const queue of taken) emptied.add(queue)
    },
    busy,
    recent,
    get nextDue() {
      return byTime.first
    },
  }
}
