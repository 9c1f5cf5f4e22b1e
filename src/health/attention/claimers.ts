import { sum } from '../../core/numbers.ts'
import { queueCapsOf, servedQueues } from '../../worker/claim/queues/served-queues.ts'
import type { RunningRow, WorkerRow } from './facts-statements.ts'

/** The workers that reported, and which of them claim a kind from a queue. */
export interface Claimers {
  /** How many workers are alive. */
  readonly alive: number
  of(queue: string, kind: string): Claims
  /** Whether a live worker claims from this queue, whatever the kind. */
  servesQueue(queue: string): boolean
  /** Whether a live worker has a handler for this kind, whatever the queue. */
  knowsKind(kind: string): boolean
}

export interface Claims {
  /** How many live workers claim such jobs. */
  readonly workers: number
  /** How many of them they may run at once, and how many slots of these are in use. */
  readonly slots: number
  readonly busy: number
  /** When a worker for such jobs was last seen, if none is alive. */
  readonly lastSeenAt: number | null
}

export interface ClaimersOptions {
  readonly workers: readonly WorkerRow[]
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
  const others = running.filter(({ worker }) => !runningOf.has(worker))

  const living = known.filter(({ seenAt }) => seenAt > aliveAfter)

  return {
    alive: living.length,
    servesQueue: (queue) => living.some((worker) => worker.serves(queue)),
    knowsKind: (kind) => living.some((worker) => worker.handles(kind)),
    of(queue, kind) {
      const able = known.filter((worker) => worker.serves(queue) && worker.handles(kind))
      const alive = able.filter(({ seenAt }) => seenAt > aliveAfter)
      const isSuch = (each: { readonly queue: string; readonly kind: string }): boolean =>
        each.queue === queue && each.kind === kind
      const isManual = others.some(isSuch) || (alive.length === 0 && completed.some(isSuch))
      const room = alive.map((worker) => worker.roomFor(queue, kind))
      return {
        workers: alive.length + (isManual ? 1 : 0),
        // It is not known how many jobs such a program takes, so its capacity counts as unlimited.
        slots: !isManual ? sum(room.map(({ slots }) => slots)) : Number.POSITIVE_INFINITY,
        busy: sum(room.map(({ busy }) => busy)),
        lastSeenAt: able.length === 0 ? null : Math.max(...able.map(({ seenAt }) => seenAt)),
      }
    },
  }
}

interface KnownWorker {
  readonly seenAt: number
  serves(queue: string): boolean
  handles(kind: string): boolean
  roomFor(queue: string, kind: string): Room
}

interface Room {
  readonly slots: number
  readonly busy: number
}

function readWorker(row: WorkerRow, running: readonly RunningRow[]): KnownWorker {
  const queues = limitsIn(row.queues)
  const kinds = limitsIn(row.kinds)
  const served = servedQueues([...queues.keys()])
  const queueCaps = queueCapsOf(new Map([...queues].flatMap(([name, cap]) => limited(name, cap))))
  const jobs = (isCounted: (each: RunningRow) => boolean): number =>
    sum(running.filter(isCounted).map((each) => each.jobs))
  return {
    seenAt: row.seen_at,
    serves: (queue) => served.has(queue),
    handles: (kind) => kinds.has(kind),
    // The tightest of the three limits.
    roomFor(queue, kind) {
      const rooms = [
        { slots: row.concurrency, busy: jobs(() => true) },
        { slots: queueCaps.get(queue), busy: jobs((each) => each.queue === queue) },
        { slots: kinds.get(kind), busy: jobs((each) => each.kind === kind) },
      ].flatMap(({ slots, busy }) => (slots === undefined || slots === null ? [] : { slots, busy }))
      return rooms.reduce((one, other) => (free(other) < free(one) ? other : one))
    },
  }
}

const free = ({ slots, busy }: Room): number => slots - busy

const limited = (name: string, cap: number | null): readonly (readonly [string, number])[] =>
  cap === null ? [] : [[name, cap]]

// Workers write these objects themselves: a number or null for each name.
function limitsIn(text: string): ReadonlyMap<string, number | null> {
  const limits: Readonly<Record<string, number | null>> = JSON.parse(text)
  return new Map(Object.entries(limits))
}
