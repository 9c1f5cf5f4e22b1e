import { sum } from '../../core/numbers.ts'
import { queueCapsOf, servedJobs } from '../claim/discovery/served-queues.ts'
import type { ServedJobs } from '../claim/discovery/served-queues.ts'
import type { WorkerLimit, WorkerRecord } from './workers.ts'

/**
 * Returns a function that counts the live workers that claim a given kind from a given queue.
 * Programs that call `mill.claim` are not counted, because they send no heartbeats.
 *
 * @example
 * ```ts
 * import { claimingWorkers } from 'millrace'
 *
 * const countWorkers = claimingWorkers(await mill.workers.list())
 * if (countWorkers('mail', 'welcome') === 0) console.warn('no worker sends mail')
 * ```
 */
export function claimingWorkers(
  workers: readonly WorkerRecord[],
): (queue: string, kind: string) => number {
  const alive = workers
    .filter(({ isAlive }) => isAlive)
    .map(({ queues, kinds }) => servedJobs(queues.map(nameOf), kinds.map(nameOf)))
  return (queue, kind) => alive.filter((worker) => worker.claims(queue, kind)).length
}

const nameOf = ({ name }: WorkerLimit): string => name

/** What a worker reported last. */
export interface ReportRow {
  readonly worker: string
  readonly seen_at: number
  readonly is_stopped: boolean
  /** Counted in jobs: a batch takes one slot, and adds room for its other jobs. */
  readonly concurrency: number
  /** JSON objects of limits by name. */
  readonly queues: string
  readonly kinds: string
}

export interface RunningRow {
  readonly worker: string
  readonly queue: string
  readonly kind: string
  readonly jobs: number
  /** One of them. */
  readonly job_id: string
  readonly last_started_at: number
}

/** The workers that reported, and which of them claim a kind from a queue. */
export interface Claimers {
  /** How many workers are alive. */
  readonly alive: number
  /** No worker is alive, and no program that calls `mill.claim` holds a job. */
  readonly isEmpty: boolean
  of(queue: string, kind: string): Claims
  /** Whether a live worker claims from this queue, whatever the kind. */
  servesQueue(queue: string): boolean
  /** Whether a live worker has a handler for this kind, whatever the queue. */
  handlesKind(kind: string): boolean
}

export interface Claims {
  /** How many live workers claim such jobs. */
  readonly workers: number
  /** How many of them they may run at once, and how many slots of these are in use. */
  readonly slots: number
  readonly busy: number
  /** The runs that hold these slots. */
  readonly holders: readonly RunningRow[]
  /** Whether this worker is one of them. */
  includes(worker: string): boolean
  /** When a worker for such jobs was last seen, if none is alive. */
  readonly lastSeenAt: number | null
  /** Whether a live worker for the kind is paused. Its queues are not known. */
  readonly hasPausedWorker: boolean
}

export interface ClaimersOptions {
  readonly workers: readonly ReportRow[]
  readonly running: readonly RunningRow[]
  /** What completed within the last minute. */
  readonly completed: readonly { readonly queue: string; readonly kind: string }[]
  /** Workers that have reported since then are alive. */
  readonly aliveAfter: number
}

export function createClaimers(options: ClaimersOptions): Claimers {
  const { workers, running, completed, aliveAfter } = options
  const runningOf = new Map<string, RunningRow[]>(workers.map(({ worker }) => [worker, []]))
  for (const each of running) runningOf.get(each.worker)?.push(each)
  const known = workers.map((row) => readWorker(row, runningOf.get(row.worker) ?? []))
  // Programs that call `mill.claim` report nothing. They are detected by the jobs that they hold or
  // have just completed.
  const manualClaims = running.filter(({ worker }) => !runningOf.has(worker))

  const isAlive = ({ seenAt, isStopped }: KnownWorker): boolean => seenAt > aliveAfter && !isStopped
  const liveWorkers = known.filter(isAlive)

  return {
    alive: liveWorkers.length,
    isEmpty: liveWorkers.length === 0 && manualClaims.length === 0,
    servesQueue: (queue) => liveWorkers.some((worker) => worker.serves(queue)),
    handlesKind: (kind) => liveWorkers.some((worker) => worker.handles(kind)),
    of(queue, kind) {
      const alive = liveWorkers.filter((worker) => worker.claims(queue, kind))
      const isMatch = (each: { readonly queue: string; readonly kind: string }): boolean =>
        each.queue === queue && each.kind === kind
      const isManual = manualClaims.some(isMatch) || (alive.length === 0 && completed.some(isMatch))
      const capacities = alive.map((worker) => worker.capacityFor(queue, kind))
      return {
        workers: alive.length + (isManual ? 1 : 0),
        // It is not known how many jobs such a program takes, so its capacity counts as unlimited.
        slots: !isManual ? sum(capacities.map(({ slots }) => slots)) : Number.POSITIVE_INFINITY,
        busy: sum(capacities.map(({ busy }) => busy)),
        // The getters are for lists of all runs or workers, which few of the kinds need.
        get holders() {
          return capacities.flatMap(({ holders }) => holders)
        },
        includes: (worker) => alive.some(({ id }) => id === worker),
        get lastSeenAt() {
          // A worker that was paused before it stopped has no queues in its last report.
          const seen = known.filter((each) =>
            each.isPaused ? each.handles(kind) : each.claims(queue, kind),
          )
          return seen.length === 0 ? null : Math.max(...seen.map(({ seenAt }) => seenAt))
        },
        hasPausedWorker: liveWorkers.some((worker) => worker.isPaused && worker.handles(kind)),
      }
    },
  }
}

interface KnownWorker extends ServedJobs {
  readonly id: string
  readonly seenAt: number
  readonly isStopped: boolean
  capacityFor(queue: string, kind: string): Capacity
}

type Capacity = Pick<Claims, 'slots' | 'busy' | 'holders'>

function readWorker(row: ReportRow, running: readonly RunningRow[]): KnownWorker {
  const queues = parseLimits(row.queues)
  const kinds = parseLimits(row.kinds)
  const queueCaps = queueCapsOf(queues)
  const overall = capacityOf(row.concurrency, running)
  const capped = (cap: number | null | undefined, counts: (run: RunningRow) => boolean): Capacity =>
    typeof cap === 'number' ? capacityOf(cap, running.filter(counts)) : overall
  return {
    id: row.worker,
    seenAt: row.seen_at,
    isStopped: row.is_stopped,
    ...servedJobs([...queues.keys()], [...kinds.keys()]),
    // The tightest of the three limits.
    capacityFor(queue, kind) {
      const ofQueue = capped(queueCaps.get(queue), (each) => each.queue === queue)
      const ofKind = capped(kinds.get(kind), (each) => each.kind === kind)
      return [overall, ofQueue, ofKind].reduce((one, other) =>
        free(other) < free(one) ? other : one,
      )
    },
  }
}

function capacityOf(slots: number, holders: readonly RunningRow[]): Capacity {
  return { slots, holders, busy: sum(holders.map(({ jobs }) => jobs)) }
}

const free = ({ slots, busy }: Capacity): number => slots - busy

// Workers write these objects themselves: a number or null for each name.
function parseLimits(text: string): ReadonlyMap<string, number | null> {
  const limits: Readonly<Record<string, number | null>> = JSON.parse(text)
  return new Map(Object.entries(limits))
}
