import { secureRandom } from '../../../core/id.ts'
import type { Clock } from '../../../core/time/clock.ts'
import { createDueTimes } from './due-times.ts'
import { hasGroup, queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { createQueueRotation } from './queue-rotation.ts'
import type { Groups } from './queue-rotation.ts'
import type { LimitedQueues } from '../limits/limited-queues.ts'
import type { LimitWaits } from '../limits/limit-waits.ts'
import { PRIORITIES } from '../plan/probes.ts'
import type { GroupTurn, TurnRequest } from '../turns/group-order.ts'
import { createOrderedQueues } from '../turns/ordered-queues.ts'
import type { OrderedQueue } from '../turns/ordered-queues.ts'
import type { GroupFilter } from '../turns/tier.ts'

/**
 * Remembers which queues may have due jobs, for a worker that serves more queues than a claim can
 * probe. It knows this from notifications, from searches and from its own claims. What is missing
 * here is found by the next search.
 *
 * The queues take turns. One that returned jobs and may have more goes to the end, so that a busy
 * queue does not keep the others waiting. One that has no more jobs is removed.
 *
 * Here a probe, which is a kind set in a priority of a queue, is a number.
 */
export interface DueQueues {
  /**
   * The queue has a job due then, in these probes; by default in any. Returns whether that was not known
   * yet.
   */
  add(queue: StoredQueue, due: number, probes?: readonly number[]): boolean
  /**
   * The first queues that may be probed now, within the limits on queues and on their total probes. A queue that has
   * groups or limits gets a claim of its own: then these are its groups.
   */
  next(budget: ClaimBudget, mayProbe: MayProbe): readonly StoredQueue[]
  /** Up to `max` groups of the queue that may be probed now; none if it has `limits.turns`. For null, the queues. */
  open(queue: string | null, max: number, mayProbe: MayProbe): readonly StoredQueue[]
  /** For a queue with `limits.turns`, of which `next` returns only one group: what its claim may take. */
  nextTurn(queue: string, request: TurnRequest, mayProbe: MayProbe): GroupTurn | undefined
  /** For each such queue that may be probed, its `OrderedQueue.unchecked`, unless empty. The caller removes those that it checks. */
  unchecked(mayProbe: MayProbe): readonly Set<StoredQueue>[]
  /** Whether it belongs to such a queue, and that has due jobs already. */
  isContested(name: StoredQueue): boolean
  /** How many queues may have due jobs. Groups do not count. */
  readonly queueCount: number
  /** The probes in which the queue may have due jobs. */
  probesOf(queue: StoredQueue): readonly number[]
  /**
   * A claim starts. What is added until it returns is kept, because the claim may not have seen those jobs.
   */
  beginScan(): void
  /**
   * A search starts. A notification names no priority or kind, so an announced group has all probes. Those that the
   * search adds replace them, unless the group is announced again meanwhile.
   */
  beginSearch(): void
  /** A claim has returned, with this result for each queue that it probed. */
  scanned(results: ReadonlyMap<StoredQueue, QueueResult>): void
  /** The queues that returned all their due jobs. When their next jobs are due is not known. */
  readonly emptied: ReadonlySet<StoredQueue>
  /** Removes and returns up to `limit` of them, to query when their next jobs are due. */
  takeEmptied(limit: number): readonly StoredQueue[]
  /** Puts them back after that query failed. */
  restoreEmptied(emptied: readonly StoredQueue[]): void
  /** The queues that returned jobs and may have more, in the order of their next turns. */
  readonly busy: ReadonlySet<StoredQueue>
  /** The few queues that returned jobs last, the latest at the end. */
  readonly recent: ReadonlySet<StoredQueue>
  /** When the next job is due in a queue that has no due jobs now; null if none is known. */
  readonly nextDue: number | null
}

/** `isGroup`: the name of a queue stands for its jobs without a group. */
export type MayProbe = (queue: StoredQueue, probes: readonly number[], isGroup?: boolean) => boolean

export type KnownLimits = Pick<LimitedQueues, 'has'> &
  Partial<Pick<LimitedQueues, 'turns' | 'ledgers'>> & {
    readonly waits: Pick<LimitWaits, 'has' | 'watch'>
  }

export interface ClaimBudget {
  readonly queues: number
  readonly probes: number
  /** How many groups of a limited queue, at most. */
  readonly limitedGroups?: ((queue: string) => number) | undefined
}

export interface QueueResult {
  readonly returnedJobs: boolean
  /** The probes that were made and have no more due jobs. */
  readonly empty: ReadonlySet<number>
}

const MAX_RECENT = 10
const MIN_LIMITED_GROUPS = 10
// A worker whose slots stay full would remember every group that others serve meanwhile. Beyond this number in one
// queue, only a search adds groups.
const MAX_ANNOUNCED_GROUPS = 50_000

export function createDueQueues(
  clock: Pick<Clock, 'now'>,
  probes: number,
  limits?: KnownLimits,
): DueQueues {
  const all = Array.from({ length: probes }, (_, probe) => probe)
  /** The queues and groups that may have due jobs, each with the probes that may find them. */
  const dueNow = new Map<StoredQueue, readonly number[]>()
  const dueLater = new Map<StoredQueue, number>()
  const byTime = createDueTimes()
  const emptied = new Set<StoredQueue>()
  const busy = new Set<StoredQueue>()
  const recent = new Set<StoredQueue>()
  const addedSinceScan = new Set<StoredQueue>()
  const announcedBeforeSearch = new Set<StoredQueue>()

  const probesOf = (queue: StoredQueue): readonly number[] => dueNow.get(queue) ?? all
  const rotation = createQueueRotation(probesOf, secureRandom)
  const isWaitingGroup = (name: StoredQueue): boolean =>
    limits?.waits.has(name) === true && hasGroup(name)
  const isCrowded = (name: StoredQueue): boolean =>
    hasGroup(name) && (rotation.queues.get(queueOf(name))?.size ?? 0) >= MAX_ANNOUNCED_GROUPS

  const ordered = createOrderedQueues({
    limits,
    kindSetCount: probes / PRIORITIES.length,
    isWaiting: isWaitingGroup,
    dueNames: () => dueNow.keys(),
    readd(name) {
      removeEmpty(name)
      addDue(name, all)
    },
  })
  const orderedOf = (name: StoredQueue): OrderedQueue | undefined =>
    ordered().size === 0 ? undefined : ordered().get(queueOf(name))
  const filterOf = (queue: string, mayProbe: MayProbe): GroupFilter => ({
    isKindSetOpen: (kindSet) => mayProbe(queue, [kindSet]),
    isOpen: (name) => mayProbe(name, all),
  })

  limits?.waits.watch((queue) => updateRotation(queue, false))

  function updateRotation(name: StoredQueue, isNew: boolean): void {
    const order = orderedOf(name)?.order
    if (!dueNow.has(name)) return
    rotation.add(name, isNew)
    order?.set(name, probesOf(name))
  }

  function addDue(queue: StoredQueue, added: readonly number[]): boolean {
    const replacesKnown = announcedBeforeSearch.delete(queue)
    const unchecked = orderedOf(queue)?.unchecked
    if (unchecked !== undefined && added === all) {
      if (unchecked.size < MAX_ANNOUNCED_GROUPS) unchecked.add(queue)
      return true
    }
    const known = dueNow.get(queue)
    if (known === undefined && added === all && isCrowded(queue)) return false
    addedSinceScan.add(queue)
    if (known === undefined || (replacesKnown && known.length === probes)) {
      dueNow.set(queue, added)
      updateRotation(queue, known === undefined)
      return known === undefined
    }
    const missing = added.filter((probe) => !known.includes(probe))
    if (missing.length === 0) return false
    dueNow.set(
      queue,
      [...known, ...missing].toSorted((a, b) => a - b),
    )
    updateRotation(queue, false)
    return true
  }

  function addLater(queue: StoredQueue, due: number): boolean {
    if (due === Number.POSITIVE_INFINITY || (dueLater.get(queue) ?? due + 1) <= due) return false
    // A worker that does not claim must not collect these either.
    if (dueLater.size >= MAX_ANNOUNCED_GROUPS) promoteDue()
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

  function remember(queue: StoredQueue): void {
    recent.delete(queue)
    recent.add(queue)
    const [first = queue] = recent
    if (recent.size > MAX_RECENT) recent.delete(first)
  }

  function removeEmpty(queue: StoredQueue): void {
    orderedOf(queue)?.order.set(queue, [])
    dueNow.delete(queue)
    rotation.remove(queue)
    busy.delete(queue)
    emptied.add(queue)
  }

  function nextQueues(budget: ClaimBudget, mayProbe: MayProbe): readonly StoredQueue[] {
    const orders = ordered()
    const found: StoredQueue[] = []
    let probeCount = 0
    for (const [queue, groups] of rotation.queues) {
      if (found.length >= budget.queues || probeCount >= budget.probes) break
      const isAlone = groups !== null || limits?.has(queue) === true
      if (isAlone && found.length > 0) continue
      const order = orders.get(queue)?.order
      if (order !== undefined) {
        const first = found.length === 0 ? order.first(filterOf(queue, mayProbe)) : undefined
        if (first !== undefined) return [first]
        continue
      }
      if (groups !== null) {
        const names = mayProbe(queue, all) ? nextGroups(queue, groups, { budget, mayProbe }) : []
        if (names.length > 0) return names
        continue
      }
      const where = probesOf(queue)
      if (!mayProbe(queue, where, true)) continue
      if (isAlone) return [queue]
      found.push(queue)
      probeCount += where.length
    }
    return found
  }

  function nextGroups(
    queue: string,
    groups: Groups,
    { budget, mayProbe }: { readonly budget: ClaimBudget; readonly mayProbe: MayProbe },
  ): readonly StoredQueue[] {
    // A limit may allow far fewer jobs than there are free slots, and each probed group costs a row lock.
    const useful =
      limits?.has(queue) === true
        ? Math.min(
            Math.max(MIN_LIMITED_GROUPS, 2 * groups.lastServed),
            budget.limitedGroups?.(queue) ?? budget.queues,
          )
        : budget.queues
    // Many may be full, or have been emptied by other workers. Then the next claim probes more of them.
    const queues = Math.min(useful, budget.queues) + groups.lastMissed
    return firstGroups(queue, groups, { budget: { ...budget, queues }, mayProbe })
  }

  function firstGroups(
    queue: string,
    groups: Groups,
    { budget, mayProbe }: { readonly budget: ClaimBudget; readonly mayProbe: MayProbe },
  ): readonly StoredQueue[] {
    const found = new Set<StoredQueue>()
    let probeCount = 0
    for (const name of groups.inOrder((where) => mayProbe(queue, where))) {
      if (found.size >= budget.queues || probeCount >= budget.probes) break
      const where = probesOf(name)
      // It comes back when its wait ends, so that many waiting groups cost nothing.
      if (isWaitingGroup(name)) rotation.remove(name)
      else if (!found.has(name) && mayProbe(name, where, true)) {
        found.add(name)
        probeCount += where.length
      }
    }
    return [...found]
  }

  function openGroups(queue: string, max: number, mayProbe: MayProbe): readonly StoredQueue[] {
    const groups = rotation.queues.get(queue) ?? null
    if (groups === null || ordered().has(queue) || !mayProbe(queue, all)) return []
    const budget = { queues: max, probes: Number.POSITIVE_INFINITY }
    return firstGroups(queue, groups, { budget, mayProbe })
  }

  function openQueues(max: number, mayProbe: MayProbe): readonly StoredQueue[] {
    const isOpen = (queue: string, groups: Groups | null): boolean => {
      const order = ordered().get(queue)?.order
      if (order !== undefined) return order.first(filterOf(queue, mayProbe)) !== undefined
      if (groups === null) return mayProbe(queue, probesOf(queue), true)
      return openGroups(queue, 1, mayProbe).length > 0
    }
    const open = rotation.queues.entries().filter(([queue, groups]) => isOpen(queue, groups))
    return Array.from(open.take(max), ([queue]) => queue)
  }

  return {
    open(queue, max, mayProbe) {
      promoteDue()
      return queue === null ? openQueues(max, mayProbe) : openGroups(queue, max, mayProbe)
    },
    add: (queue, due, where = all) =>
      due <= clock.now() ? addDue(queue, where) : addLater(queue, due),
    next(budget, mayProbe) {
      promoteDue()
      return nextQueues(budget, mayProbe)
    },
    nextTurn: (queue, request, mayProbe) =>
      orderedOf(queue)?.order.nextTurn(request, filterOf(queue, mayProbe)),
    unchecked(mayProbe) {
      promoteDue()
      return [...ordered()].flatMap(([queue, { unchecked }]) =>
        unchecked.size > 0 && mayProbe(queue, all) ? [unchecked] : [],
      )
    },
    isContested: (name) => orderedOf(name) !== undefined && rotation.queues.has(queueOf(name)),
    get queueCount() {
      return rotation.queues.size
    },
    probesOf,
    beginScan: () => addedSinceScan.clear(),
    beginSearch() {
      announcedBeforeSearch.clear()
      for (const [name, known] of dueNow)
        if (known.length === probes && hasGroup(name) && orderedOf(name) === undefined)
          announcedBeforeSearch.add(name)
    },
    scanned(results) {
      const served: StoredQueue[] = []
      const missed: StoredQueue[] = []
      // One that the claim did not reach keeps its turn. One without jobs must not: if it is announced during every
      // claim, queues that need a claim of their own would never get one.
      for (const [queue, { returnedJobs, empty }] of results) {
        if (returnedJobs) served.push(queue)
        else if (isWaitingGroup(queue) || probesOf(queue).every((probe) => empty.has(probe)))
          missed.push(queue)
        else if (empty.size > 0 && orderedOf(queue) !== undefined) missed.push(queue)
      }
      rotation.spread(missed.filter(isWaitingGroup))
      rotation.record(served, missed)
      for (const [queue, { returnedJobs, empty }] of results) {
        if (returnedJobs) remember(queue)
        const known = probesOf(queue)
        const left = addedSinceScan.has(queue) ? known : known.filter((probe) => !empty.has(probe))
        if (left.length === 0) {
          removeEmpty(queue)
          continue
        }
        if (returnedJobs) {
          busy.delete(queue)
          busy.add(queue)
        }
        dueNow.set(queue, left)
        updateRotation(queue, false)
        // An urgent job may be due later, behind those that were taken.
        if (left.length < known.length && orderedOf(queue) !== undefined) emptied.add(queue)
      }
    },
    emptied,
    takeEmptied(limit) {
      const taken = firstOf(emptied, limit)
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

/** Without copying the rest, which may be very many. */
export function firstOf<T>(items: Iterable<T>, limit: number): readonly T[] {
  const first: T[] = []
  for (const item of items) {
    if (first.length >= limit) break
    first.push(item)
  }
  return first
}
