import { queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { Average, RUN_WINDOW } from './prefetch.ts'

/** What the queues and groups of a worker hold, and how long their runs take. Each member of a fleet has its own. */
export interface Loads {
  readonly total: Load
  /** Of a queue with all its groups. */
  ofQueue(queue: string): Load
  /** Of one group. The jobs of a queue that have no group count as one. */
  ofGroup(name: StoredQueue): Load
  /** How many runs have ended, but still count here because they count for a limit until they are recorded. */
  unrecorded: number
  /** Forgets those without jobs, if there are too many. */
  evictIfFull(): void
}

// A worker may serve an unbounded number of groups. Beyond this number those without jobs are evicted.
const MAX_GROUPS = 5_000
// Quicker jobs free their slots by themselves, and need large claims.
const MAX_QUICK_MS = 50

export function createLoads(): Loads {
  const total = new Load()
  const queues = new Map<string, Load>()
  const groups = new Map<StoredQueue, Load>()
  let evictAt = MAX_GROUPS

  function ofQueue(queue: string): Load {
    let load = queues.get(queue)
    if (load === undefined) queues.set(queue, (load = new Load(total)))
    return load
  }

  function ofGroup(name: StoredQueue): Load {
    let load = groups.get(name)
    if (load === undefined) groups.set(name, (load = new Load(ofQueue(queueOf(name)))))
    return load
  }

  function evictIfFull(): void {
    if (groups.size + queues.size < evictAt) return
    for (const [name, { taken }] of groups) if (taken === 0) groups.delete(name)
    for (const [name, { taken }] of queues) if (taken === 0) queues.delete(name)
    evictAt = MAX_GROUPS + 2 * (groups.size + queues.size)
  }

  return {
    total,
    ofQueue,
    ofGroup,
    unrecorded: 0,
    evictIfFull,
  }
}

export class Load {
  /** Its jobs, running or prefetched. A batch counts as one. */
  taken = 0
  /** How many of its parts have jobs: the queues of a worker, or the groups of a queue. */
  holders = 0
  /** For a queue: what it held when a cap or a limit last stopped it. */
  ceiling: number = Number.POSITIVE_INFINITY
  /** That of a group is its queue. */
  readonly parent: Load | undefined
  readonly #duration = new Average(RUN_WINDOW)
  #running = 0
  // The last end, or the start of a run when none was running.
  #since = 0

  constructor(parent?: Load) {
    this.parent = parent
  }

  /** How many runs have ended. */
  get ends(): number {
    return this.#duration.count
  }

  count(by: number): void {
    const hadJobs = this.taken > 0
    this.taken += by
    if (this.parent === undefined) return
    this.parent.holders += Number(this.taken > 0) - Number(hadJobs)
    this.parent.count(by)
  }

  started(now: number): void {
    if (this.#running === 0) this.#since = now
    this.#running += 1
    this.parent?.started(now)
  }

  ended(now: number, ranMs: number): void {
    this.#duration.add(ranMs)
    this.#running -= 1
    this.#since = now
    this.parent?.ended(now, ranMs)
  }

  isQuick(now: number): boolean {
    return this.runMs(now) <= MAX_QUICK_MS
  }

  /** The mean duration of its recent runs. It rises while all current ones hang, and is infinite until one has ended. */
  runMs(now: number): number {
    if (this.ends === 0) return Number.POSITIVE_INFINITY
    const silence = this.#running * Math.max(0, now - this.#since)
    return this.#duration.value + silence / Math.min(this.ends, RUN_WINDOW)
  }
}
