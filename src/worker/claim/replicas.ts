import { createHash } from 'node:crypto'
import type { Clock } from '../../core/clock.ts'
import { instantText } from '../../core/instant-text.ts'
import { createPendingWork } from '../../core/pending-work.ts'
import type { Runner } from '../../database/connections/executor.ts'
import type { DueHint, WorkerHint } from '../../database/notifier/hint.ts'
import { HEARTBEAT_EVERY } from '../maintenance/heartbeat.ts'
import { announceWorker, workerReplicas } from './replica-statements.ts'

/**
 * Keeps a fleet from sending one claim per worker for each job (docs/adr/0028). Replicas are workers with the same
 * queues and kinds. Each of them ranks all by a hash of the notification. The first one claims at once, and the
 * others only check within a second whether a job is left.
 *
 * Nothing has to be agreed: if two workers differ about who is there, a job gets two claims, or waits for a check.
 */
export interface Replicas {
  /** After how many milliseconds to look for the job of a notification. 0: at once. */
  delayFor(hint: DueHint): number
  /**
   * The loop has claimed so many jobs, or cannot claim. `isFull`: it may have left jobs that others could run.
   * `isByCheck`: only a check has found them.
   */
  handled(result: {
    readonly isFull: boolean
    readonly jobs?: number
    readonly isByCheck?: boolean
  }): void
  /** Leaves no jobs to that worker for a while. Returns whether any may have been left to it. */
  exclude(hint: WorkerHint): boolean
  /** Tells the others that this worker takes no more jobs. Never rejects. */
  stop(): Promise<void>
}

export interface ReplicasOptions {
  readonly worker: string
  readonly clock: Clock
  readonly lane: Runner
  /** A number in [0, 1). */
  readonly random: () => number
  readonly onFailure: (error: unknown) => void
}

// With fewer others their claims cost little, and few would check in time for one that has died.
const MIN_OTHERS = 3
// All in milliseconds.
const CHECK_AFTER = { min: 500, max: 850 }
const READ_EVERY = { afterLoss: 5_000, always: 30_000 }
const EXCLUDED_FOR = { busy: 10_000, stopping: 3 * HEARTBEAT_EVERY }
// A job that is still there so long after the last notification was left to a worker that did not claim it.
const MISSED_AFTER = 100
const EAGER_FOR = 30_000

interface Replica {
  readonly seed: number
  excludedUntil: number
}

export function createReplicas({
  worker,
  clock,
  lane,
  random,
  onFailure,
}: ReplicasOptions): Replicas {
  const ownSeed = seedOf(worker)
  const sending = createPendingWork()
  let others: ReadonlyMap<string, Replica> = new Map()
  let readAt = Number.NEGATIVE_INFINITY
  let eagerUntil = Number.NEGATIVE_INFINITY
  let announcedAt = Number.NEGATIVE_INFINITY
  let leftAt = Number.POSITIVE_INFINITY
  let isResponsible = false

  async function read(): Promise<void> {
    const rows = await lane.run(workerReplicas, {
      worker,
      alive_after: instantText(clock.now() - 2 * HEARTBEAT_EVERY),
    })
    others = new Map(
      rows.map(({ worker: name }) => [
        name,
        others.get(name) ?? { seed: seedOf(name), excludedUntil: Number.NEGATIVE_INFINITY },
      ]),
    )
  }

  function readIfOlder(ms: number): void {
    if (clock.elapsed() - readAt < ms) return
    readAt = clock.elapsed()
    void sending.track(read().catch(onFailure))
  }

  function announce(type: WorkerHint['type']): void {
    if (others.size < MIN_OTHERS) return
    announcedAt = clock.elapsed()
    void sending.track(lane.run(announceWorker, { hint: `${type} ${worker}` }).catch(onFailure))
  }

  function isLeftToOther({ dueAt }: DueHint, now: number): boolean {
    if (others.size < MIN_OTHERS || now < eagerUntil) return false
    readIfOlder(READ_EVERY.always)
    const available = [...others.values()].filter(({ excludedUntil }) => excludedUntil <= now)
    const own = rankOf(ownSeed, dueAt)
    return available.length >= MIN_OTHERS && available.some(({ seed }) => rankOf(seed, dueAt) > own)
  }

  return {
    delayFor(hint) {
      const now = clock.elapsed()
      if (!isLeftToOther(hint, now)) {
        isResponsible = true
        return 0
      }
      leftAt = now
      return CHECK_AFTER.min + random() * (CHECK_AFTER.max - CHECK_AFTER.min)
    },
    handled({ isFull, jobs, isByCheck }) {
      const now = clock.elapsed()
      if (isResponsible && isFull && now - announcedAt >= EXCLUDED_FOR.busy / 2) announce('busy')
      // Another worker may have been faster. A single worker never reads the list.
      if (isResponsible && jobs === 0) readIfOlder(READ_EVERY.afterLoss)
      const waited = now - leftAt
      if (isByCheck === true && jobs !== 0 && waited > MISSED_AFTER && waited < 2 * CHECK_AFTER.max)
        eagerUntil = now + EAGER_FOR
      isResponsible = false
    },
    exclude({ type, worker: name }) {
      const replica = others.get(name)
      if (replica === undefined) return false
      const wasAvailable = replica.excludedUntil <= clock.elapsed()
      replica.excludedUntil = Math.max(replica.excludedUntil, clock.elapsed() + EXCLUDED_FOR[type])
      return wasAvailable
    },
    async stop() {
      announce('stopping')
      await sending.idle()
    },
  }
}

function seedOf(worker: string): number {
  return createHash('sha256').update(worker).digest().readInt32LE()
}

/** Rendezvous hashing: a worker that joins or leaves changes the first rank only for its own share. */
function rankOf(seed: number, dueAt: number): number {
  const mixed = Math.imul(seed ^ Math.imul(dueAt | 0, 0x9e3779b1), 0x85ebca6b)
  return Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35)
}
