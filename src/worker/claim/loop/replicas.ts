import { createHash } from 'node:crypto'
import { instantText } from '../../../core/time/instant-text.ts'
import { createPendingWork } from '../../../core/async/pending-work.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import type { DueHint, WorkerHint } from '../../../database/notifier/hint.ts'
import { HEARTBEAT_INTERVAL_MS } from '../../worker-context.ts'
import { announceWorker, workerReplicas } from './replica-statements.ts'
import type { CheckDelay } from './wakeup.ts'
import type { Shared } from '../../worker-context.ts'

/**
 * Keeps replicas from sending one claim per worker for each job (ADR 28). Replicas are workers with the same
 * queues and kinds. Each of them ranks all by a hash of the notification. The first one claims at once, and the
 * others only check within a second whether a job is left.
 *
 * No consensus is needed: if two workers disagree about the membership, a job gets two claims, or
 * waits for a check.
 */
export interface Replicas {
  /** When to check for the job of a notification. Null: claim it at once. */
  delayFor(hint: DueHint): CheckDelay | null
  /** When to check for an announced job that is due later. Null: claim it when it is due. */
  checkTimeFor(dueAt: number): number | null
  /** The same for the next job in the database, if there is one. The first replica may not know of it. */
  checkTimeForNext(dueAt: number | null): number | null
  /**
   * The loop has claimed this many jobs, or cannot claim. `isFull`: it may have left jobs that others could run.
   * `isByCheck`: only a check has found them.
   */
  handled(result: {
    readonly isFull: boolean
    readonly jobs?: number
    readonly isByCheck?: boolean
  }): void
  /** Leaves no jobs to that worker for a while. Returns whether any may have been left to it. */
  exclude(hint: WorkerHint): boolean
  /** This worker has other queues now, or none. Its former replicas leave no more jobs to it, nor it to them. */
  leave(): void
  /** Discards the list of replicas. */
  forget(): void
  /** Notifies the others that this worker takes no more jobs. Never rejects. */
  stop(): Promise<void>
}

export interface ReplicasOptions extends Shared<'worker' | 'clock'> {
  readonly lane: Runner
  readonly isListening: () => boolean
  /** A number in [0, 1). */
  readonly random: () => number
  readonly onFailure: (error: unknown) => void
}

// With fewer others their claims cost little, and few would check in time for one that has died.
const MIN_OTHERS = 3
// This many replicas check in time. The others wait while notifications are frequent, since each of
// those brings a claim unless its first replica is dead too.
const BACKUPS = 2
const FREQUENT = { count: 8, withinMs: 500 }
const POSTPONE_FACTOR = 8
const CHECK_DELAY_MS = { min: 500, max: 850 }
// After lost races the list is read again, at first soon, because all replicas may be starting.
const READ_DELAY_MS = { min: 250, max: 30_000 }
const EXCLUSION_MS = { busy: 10_000, stopping: 3 * HEARTBEAT_INTERVAL_MS }
// A job that is still there this long after the last notification was left to a worker that did not
// claim it.
const MISSED_THRESHOLD_MS = 100
const EAGER_DURATION_MS = 30_000
// A timer may fire this much early.
const TIMER_TOLERANCE_MS = 2
const NEVER = Number.POSITIVE_INFINITY

interface Replica {
  readonly seed: number
  excludedUntil: number
}

export function createReplicas(options: ReplicasOptions): Replicas {
  const { worker, clock, lane, isListening, random, onFailure } = options
  const ownSeed = seedOf(worker)
  const sending = createPendingWork()
  let others: ReadonlyMap<string, Replica> = new Map()
  let readAt = Number.NEGATIVE_INFINITY
  let readAfterMs = READ_DELAY_MS.min
  let eagerUntil = Number.NEGATIVE_INFINITY
  let announcedAt = Number.NEGATIVE_INFINITY
  let leftAt = Number.POSITIVE_INFINITY
  let isResponsible = false
  const notifiedAt: number[] = []
  // The next due time for which this worker ranks first, and the next that it has taken over.
  let firstAt = NEVER
  let adoptedAt = NEVER
  // Workers remember only their next due time. So one that has just had its turn also takes the next job.
  let adoptsNext = false
  let wasFull = false

  async function read(): Promise<void> {
    const rows = await lane.run(workerReplicas, {
      worker,
      alive_after: instantText(clock.now() - 2 * HEARTBEAT_INTERVAL_MS),
    })
    const hasNew = rows.some(({ worker: name }) => !others.has(name))
    readAfterMs = hasNew ? 4 * READ_DELAY_MS.min : Math.min(READ_DELAY_MS.max, 4 * readAfterMs)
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
    if (others.size >= MIN_OTHERS) send(type)
  }

  function send(type: WorkerHint['type']): void {
    announcedAt = clock.elapsed()
    void sending.track(lane.run(announceWorker, { hint: `${type} ${worker}` }).catch(onFailure))
  }

  function forget(): void {
    others = new Map()
    readAt = Number.NEGATIVE_INFINITY
    readAfterMs = READ_DELAY_MS.min
  }

  /** How many replicas rank before this worker. */
  function positionFor(dueAt: number, now: number): number {
    if (others.size < MIN_OTHERS || now < eagerUntil) return 0
    readIfOlder(READ_DELAY_MS.max)
    const available = [...others.values()].filter(({ excludedUntil }) => excludedUntil <= now)
    const own = rankOf(ownSeed, dueAt)
    return available.length < MIN_OTHERS
      ? 0
      : available.filter(({ seed }) => rankOf(seed, dueAt) > own).length
  }

  const checkDelay = (): number =>
    CHECK_DELAY_MS.min + random() * (CHECK_DELAY_MS.max - CHECK_DELAY_MS.min)

  function checkTimeFor(dueAt: number): number | null {
    if (positionFor(dueAt, clock.elapsed()) > 0) return dueAt + checkDelay()
    firstAt = Math.min(firstAt, dueAt)
    return null
  }

  return {
    delayFor(hint) {
      const now = clock.elapsed()
      const position = positionFor(hint.dueAt, now)
      if (notifiedAt.push(now) > FREQUENT.count) notifiedAt.shift()
      if (position === 0) {
        isResponsible = true
        return null
      }
      leftAt = now
      const ms = checkDelay()
      const isFrequent =
        notifiedAt.length === FREQUENT.count && now - Math.min(...notifiedAt) < FREQUENT.withinMs
      return { ms, maxMs: position > BACKUPS && isFrequent ? ms * POSTPONE_FACTOR : ms }
    },
    checkTimeFor,
    checkTimeForNext(dueAt) {
      const adopts = adoptsNext || dueAt === adoptedAt
      adoptsNext = false
      if (dueAt === null || dueAt < clock.now() - MISSED_THRESHOLD_MS || !isListening()) return null
      const time = checkTimeFor(dueAt)
      if (time !== null && adopts) adoptedAt = dueAt
      return adopts ? null : time
    },
    handled({ isFull, jobs, isByCheck }) {
      const now = clock.elapsed()
      const reached = clock.now() + TIMER_TOLERANCE_MS
      isResponsible ||= firstAt <= reached
      // A worker that has just become full does not read the next due time, which the others leave to it.
      const isReliedOn = isResponsible || adoptedAt <= reached || (!wasFull && (jobs ?? 0) > 0)
      wasFull = isFull
      if (firstAt <= reached) firstAt = NEVER
      if (adoptedAt <= reached) adoptedAt = NEVER
      // It stays set over further claims, until the next due time is read.
      adoptsNext ||= isResponsible || (jobs ?? 0) > 0
      if (isReliedOn && isFull && now - announcedAt >= EXCLUSION_MS.busy / 2) announce('busy')
      // Another worker may have been faster. A worker that wins every job never reads the list.
      if (isResponsible && jobs === 0) readIfOlder(readAfterMs)
      const waited = now - leftAt
      const wasMissed = waited > MISSED_THRESHOLD_MS && waited < 2 * CHECK_DELAY_MS.max
      if (isByCheck === true && jobs !== 0 && wasMissed) eagerUntil = now + EAGER_DURATION_MS
      isResponsible = false
    },
    exclude({ type, worker: name }) {
      const replica = others.get(name)
      if (replica === undefined) return false
      const wasAvailable = replica.excludedUntil <= clock.elapsed()
      replica.excludedUntil = Math.max(replica.excludedUntil, clock.elapsed() + EXCLUSION_MS[type])
      return wasAvailable
    },
    leave() {
      // They may know this worker although it has never read the list.
      if (isListening()) send('stopping')
      forget()
    },
    forget,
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
