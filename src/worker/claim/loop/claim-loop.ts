import { setImmediate } from 'node:timers'
import type { Clock } from '../../../core/time/clock.ts'
import type { WakeHint } from '../../../database/notifier/hint.ts'
import type { ClaimedRow } from '../send/claim-statements.ts'
import type { Claim, Claimer } from '../claimer-types.ts'
import type { Replicas } from './replicas.ts'
import type { ScanPositions } from '../plan/scan-positions.ts'
import type { ServedQueues } from '../discovery/served-queues.ts'
import type { Slots } from '../capacity/slots.ts'
import type { Wakeup } from './wakeup.ts'

/**
 * Takes due jobs from the table `ready`, as many as there are free slots; one statement moves them to
 * `leases`. When none are left it sleeps until the next job is due, a notification arrives, a slot is
 * freed, or the poll interval is over. Notifications may get lost; the poll finds those jobs.
 *
 * After a notification it claims only from the queue that is named, and only if that is not left to another
 * worker (`replicas.ts`). When nothing has announced a job, a cheaper statement first checks whether one is due.
 *
 * Several things decide which jobs: priorities and fairness, caps of queues and kinds, paused queues.
 * `scan-positions.ts` keeps each scan from starting at dead index entries.
 */
export interface ClaimLoop {
  run(): Promise<void>
  onHint(hint: WakeHint): void
  stop(): void
  /** A claim is in flight. */
  readonly isClaiming: boolean
  /** Claimed jobs that have their slots, and are not dispatched yet. */
  readonly undispatched: readonly ClaimedRow[]
  /** Throws the error of the last claim, if that failed. */
  throwIfFailing(): void
}

export interface ClaimLoopOptions {
  readonly clock: Clock
  /** It is replaced when the queues change. */
  readonly claimer: Claimer
  readonly slots: Pick<Slots, 'free' | 'take' | 'caps'>
  readonly wakeup: Wakeup
  /** Receives the queues of notifications: the next scan starts before the new job. */
  readonly positions: Pick<ScanPositions, 'markQueueDue'>
  readonly served: Pick<ServedQueues, 'has' | 'names'>
  readonly replicas: Replicas
  /** The longest sleep, in milliseconds. It is shorter while no notifications arrive. */
  readonly pollMs: () => number
  /** Whether too many outcomes wait to be written. Then no jobs are claimed. */
  readonly isBehind: () => boolean
  /** Called before the next claim, whose size depends on these jobs. */
  readonly onClaimed: (rows: readonly ClaimedRow[], truncatedAfter?: number) => void
  /** Receives the duration of each claim, in milliseconds. */
  readonly onDuration?: (ms: number) => void
  /** Runs the jobs, whose slots are taken already. After `stop` it returns them to their queues. */
  readonly dispatch: (rows: readonly ClaimedRow[], isLimited: boolean) => void
  readonly onFailure: (error: unknown) => void
}

interface NextDue {
  readonly dueAt: number
  readonly readAt: number
  readonly isCapped: boolean
}

// If a job is due but another session has locked it, the worker tries again soon, and then less and
// less often.
const MIN_RETRY_DELAY_MS = 5
const MAX_RETRY_DELAY_MS = 1_000
const INITIAL_FAILURE_DELAY_MS = 100
// The loop sleeps longer than this only if a rescan started after the last claim.
const MAX_SLEEP_WITHOUT_RESCAN_MS = 1_000
// How long the next due time stays cached, if claims take the announced jobs meanwhile.
const NEXT_DUE_TTL_MS = 1_000
// Only a claim moves the scan positions of a queue past the jobs that other workers have taken.
const CLAIM_ALL_INTERVAL_MS = 10_000
// A job that is due within this time counts as due. The clocks of two clients differ a little.
const DUE_TOLERANCE_MS = 50

export function createClaimLoop(options: ClaimLoopOptions): ClaimLoop {
  const { clock, slots, wakeup, positions, replicas } = options
  let stopped = false
  let isQuiet = false
  // Nothing woke the loop from its last sleep.
  let isTimeUp = false
  let isClaiming = false
  let failure: { readonly error: unknown } | undefined
  let retryDelayMs = MIN_RETRY_DELAY_MS
  let failureDelayMs = INITIAL_FAILURE_DELAY_MS
  let rescan: Promise<void> | undefined
  let notStarted: Claim | undefined
  /** When the next job is due in any queue, as last read. Undefined: one may be due now. */
  let next: NextDue | undefined
  let claimedAllAt = Number.NEGATIVE_INFINITY
  // A rescan started after the last claim. Only a claim moves the scan positions past a job.
  let isRescanned = false

  async function run(): Promise<void> {
    while (!stopped) {
      wakeup.isIdle = false
      wakeup.isFull = slots.free() === 0
      const mustWait = wakeup.isFull || options.isBehind()
      const pause = await (mustWait ? whileFull() : claimOnce().catch(delayAfterFailure))
      isQuiet = false
      isTimeUp = pause > 0 && !stopped && !(await wakeup.sleep(pause))
      if (!isTimeUp) continue
      isQuiet =
        pause > MAX_SLEEP_WITHOUT_RESCAN_MS || (pause >= options.pollMs() && mayCheckFirst())
    }
    startJobs()
    wakeup.close()
    await rescan
  }

  /** Each claim first catches up. While the worker makes no claims, this does. */
  async function whileFull(): Promise<number> {
    next = undefined
    replicas.handled({ isFull: true })
    await options.claimer.catchUp().catch(options.onFailure)
    return MAX_RETRY_DELAY_MS
  }

  /** Whether no job is known to be due. A worker that searches for its queues knows too little for that. */
  function mayCheckFirst(): boolean {
    const isRecent = clock.elapsed() - claimedAllAt < CLAIM_ALL_INTERVAL_MS
    return (
      isRecent && options.served.names !== null && next !== undefined && clock.now() < next.dueAt
    )
  }

  /** Claims once. Returns how long to sleep after it; 0 means: claim again at once. */
  async function claimOnce(): Promise<number> {
    const reasons = wakeup.takeReasons()
    const isAnnounced = reasons === 'all' || reasons.size > 0
    const only = reasons !== 'all' && mayCheckFirst() ? reasons : undefined
    if (isQuiet) options.claimer.scanFromStart()
    if (!isAnnounced && (isQuiet || only !== undefined)) {
      // A sleep that ended early, to start a rescan, is no reason to read the next due time again.
      const cached = isTimeUp && !isQuiet ? cachedUntilDue(next) : null
      const untilDue = cached ?? (await untilNextDue())
      if (untilDue > 0) return sleepTime(untilDue)
    }
    isRescanned = false
    const isAllQueues = only === undefined || !isAnnounced
    const known = isAllQueues ? undefined : next
    next = undefined
    const startedAt = clock.elapsed()
    isClaiming = true
    const claim = await options.claimer.claim(isAllQueues ? undefined : only)
    isClaiming = false
    failure = undefined
    options.onDuration?.(clock.elapsed() - startedAt)
    if (isAllQueues) claimedAllAt = startedAt
    failureDelayMs = INITIAL_FAILURE_DELAY_MS
    if (claim.jobs.length > 0) retryDelayMs = MIN_RETRY_DELAY_MS
    take(claim)
    const isCapped = claim.isCapped === true
    replicas.handled({
      jobs: claim.jobs.length,
      isFull: claim.hasMore || isCapped,
      isByCheck: isAllQueues && only !== undefined,
    })
    // A run may have ended during the claim, so that its limit has room again.
    if (claim.hasMore || (isCapped && claim.jobs.length > 0 && !slots.caps.watchFull())) {
      rescanInBackground()
      return 0
    }
    if (stopped) return 0
    const cached = isCapped || claim.jobs.length === 0 ? null : cachedUntilDue(known)
    if (cached === null) return sleepTime(await untilNextDue())
    next = known
    wakeup.isFull = slots.free() === 0
    return sleepTime(cached)
  }

  /** How long the loop may sleep without reading the next due time again. Null: it has to read. */
  function cachedUntilDue(known: NextDue | undefined): number | null {
    if (known === undefined || known.isCapped) return null
    const ttl = known.readAt + Math.min(NEXT_DUE_TTL_MS, options.pollMs()) - clock.elapsed()
    return ttl > 0 ? Math.min(ttl, known.dueAt - clock.now()) : null
  }

  function delayAfterFailure(error: unknown): number {
    isClaiming = false
    failure = { error }
    next = undefined
    options.onFailure(error)
    replicas.handled({ isFull: true })
    failureDelayMs = Math.min(MAX_RETRY_DELAY_MS, failureDelayMs * 2)
    return failureDelayMs
  }

  /**
   * Takes the slots of the jobs and starts them. If another claim follows at once, the jobs start only after
   * it was sent, in a `setImmediate`. So the server is working while the runs are created.
   *
   */
  function take(claim: Claim): void {
    const { jobs, hasMore, truncatedAfter } = claim
    startJobs()
    for (const { kind, queue } of jobs) slots.take(kind, queue)
    options.onClaimed(jobs, truncatedAfter)
    notStarted = claim
    if (hasMore && claim.isImmediate !== true) setImmediate(startJobs)
    else startJobs()
  }

  function startJobs(): void {
    const claim = notStarted
    notStarted = undefined
    if (claim === undefined || claim.jobs.length === 0) return
    try {
      options.dispatch(claim.jobs, claim.isLimited === true)
    } catch (error) {
      options.onFailure(error)
    }
  }

  async function untilNextDue(): Promise<number> {
    // Checked again, because the room for jobs that wait for a slot may be gone since the claim.
    // Without room no queue is queried, and the loop must wake when a slot is freed.
    wakeup.isFull = slots.free() === 0
    const isCapped = slots.caps.watchFull() || wakeup.isFull
    const readAt = clock.elapsed()
    const found = await options.claimer.nextDue()
    const isLeft = leaveToReplica(replicas.checkTimeForNext(found))
    const dueAt = found === null || isLeft ? Number.POSITIVE_INFINITY : found
    next = { dueAt, readAt, isCapped }
    return Math.min(options.pollMs(), dueAt - clock.now())
  }

  /** Returns whether the job is left to another worker. This one then checks at `checkAt`, in case that one died. */
  function leaveToReplica(checkAt: number | null): boolean {
    if (checkAt !== null) wakeup.checkAt(checkAt)
    return checkAt !== null
  }

  function sleepTime(untilDue: number): number {
    const isRescanning = (isRescanned && !isQuiet) || rescanInBackground()
    if (untilDue <= 0) return nextRetryDelay()
    wakeup.isIdle = true
    return isRescanning
      ? untilDue
      : Math.min(untilDue, options.claimer.untilRescan(), MAX_SLEEP_WITHOUT_RESCAN_MS)
  }

  function nextRetryDelay(): number {
    const pause = retryDelayMs
    retryDelayMs = Math.min(MAX_RETRY_DELAY_MS, retryDelayMs * 2)
    return pause
  }

  /**
   * Searches for jobs that were committed late, if it is time for that. The loop does not wait for it,
   * because the scan may be long, and its connection busy or dead. If it finds jobs, the loop wakes. It
   * also wakes if the scan fails, so that it is tried again.
   */
  function rescanInBackground(): boolean {
    if (!options.claimer.mayRescan()) return false
    isRescanned = true
    rescan = options.claimer.rescan().then(
      (found) => {
        if (found) wakeup.wake()
      },
      (error: unknown) => {
        isRescanned = false
        options.onFailure(error)
        wakeup.wake()
      },
    )
    return true
  }

  return {
    run,
    onHint(hint) {
      if (hint.type === 'resync') {
        options.claimer.requestRescan()
        wakeup.wake()
        return
      }
      if ((hint.type === 'busy' || hint.type === 'stopping') && replicas.exclude(hint))
        wakeup.wake()
      if (hint.type !== 'due' || !options.served.has(hint.queue)) return
      positions.markQueueDue(hint.queue, hint.dueAt)
      const untilDue = hint.dueAt - clock.now()
      const isLater = untilDue > DUE_TOLERANCE_MS
      if (isLater && leaveToReplica(replicas.checkTimeFor(hint.dueAt))) return
      const delay = isLater ? null : replicas.delayFor(hint)
      if (delay !== null) wakeup.checkAfter(delay)
      else if (untilDue <= 0) wakeup.wakeFor(hint.queue)
      else if (isLater) wakeup.wakeAt(hint.dueAt)
      // The producer's clock is a little ahead. `wakeAt` would claim from all queues, and read the next due time.
      else wakeup.wakeForAt(hint.queue, hint.dueAt)
    },
    stop() {
      stopped = true
      wakeup.wake()
    },
    get isClaiming() {
      return isClaiming
    },
    get undispatched() {
      return notStarted?.jobs ?? []
    },
    throwIfFailing() {
      if (failure !== undefined) throw failure.error
    },
  }
}
