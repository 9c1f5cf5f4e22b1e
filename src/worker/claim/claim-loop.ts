import { setImmediate } from 'node:timers'
import type { Clock } from '../../core/clock.ts'
import type { WakeHint } from '../../database/notifier/hint.ts'
import type { ClaimedRow } from './claim-statements.ts'
import type { Claim, Claimer } from './claimer.ts'
import type { ScanPositions } from './scan-positions.ts'
import type { ServedQueues } from './queues/served-queues.ts'
import type { Slots } from './slots.ts'
import type { Wakeup } from './wakeup.ts'

/**
 * Takes due jobs from the table `ready`, as many as there are free slots; one statement moves them to
 * `leases`. When none are left it sleeps until the next job is due, a notification arrives, a slot is
 * freed, or the poll interval is over. Notifications may get lost; the poll finds those jobs.
 *
 * Several things decide which jobs: priorities and fairness, caps of queues and kinds, paused queues.
 * `scan-positions.ts` keeps each scan from starting at dead index entries.
 */
export interface ClaimLoop {
  run(): Promise<void>
  onHint(hint: WakeHint): void
  stop(): void
}

export interface ClaimLoopOptions {
  readonly clock: Clock
  readonly claimer: Claimer
  readonly slots: Slots
  readonly wakeup: Wakeup
  /** Gets the queues of notifications: the next scan begins before the new job. */
  readonly positions: Pick<ScanPositions, 'lowerQueue'>
  readonly served: Pick<ServedQueues, 'has'>
  /** The longest sleep, in milliseconds. It is shorter while no notifications arrive. */
  readonly pollMs: () => number
  /** Whether too many outcomes wait to be written. Then no jobs are claimed. */
  readonly isBehind: () => boolean
  /** Called before the next claim, whose size depends on these jobs. */
  readonly onClaimed: (rows: readonly ClaimedRow[], truncatedAfter?: number) => void
  /** Runs the jobs, whose slots are taken already. After `stop` it returns them to their queues. */
  readonly take: (rows: readonly ClaimedRow[]) => void
  readonly onFailure: (error: unknown) => void
}

// In milliseconds. If a job is due but another session has locked it, the worker tries again soon, and then
// less and less often.
const FIRST_RETRY = 5
const LONGEST_RETRY = 1_000
const FIRST_FAILURE_PAUSE = 100
// The loop sleeps longer than this only if a rescan began after the last claim.
const LONGEST_UNSCANNED = 1_000
const NONE: readonly ClaimedRow[] = []

export function createClaimLoop(options: ClaimLoopOptions): ClaimLoop {
  const { clock, claimer, slots, wakeup, positions } = options
  let stopped = false
  let isQuiet = false
  let retry = FIRST_RETRY
  let failurePause = FIRST_FAILURE_PAUSE
  let rescan: Promise<void> | undefined
  let notStarted: readonly ClaimedRow[] = NONE

  async function run(): Promise<void> {
    while (!stopped) {
      wakeup.isIdle = false
      wakeup.isFull = slots.free() === 0
      const mustWait = wakeup.isFull || options.isBehind()
      const pause = await (mustWait ? whileFull() : claimOnce())
      if (pause > 0 && !stopped) isQuiet = !(await wakeup.sleep(pause)) && pause > LONGEST_UNSCANNED
    }
    startJobs()
    wakeup.close()
    await rescan
  }

  /** Each claim first returns the jobs of lost claims. While the worker makes no claims, this does. */
  async function whileFull(): Promise<number> {
    await claimer.returnLostClaims().catch(options.onFailure)
    return LONGEST_RETRY
  }

  /** Claims once. Returns how long to sleep after it; 0 means: claim again at once. */
  async function claimOnce(): Promise<number> {
    try {
      // Nothing happened for a while, so a cheaper query first checks whether any job is due.
      if (isQuiet) claimer.scanFromStart()
      const untilDue = isQuiet ? await untilNextDue() : 0
      if (untilDue > 0) return sleepTime(untilDue)
      const claim = await claimer.claim()
      take(claim)
      failurePause = FIRST_FAILURE_PAUSE
      if (claim.jobs.length > 0) retry = FIRST_RETRY
      if (claim.hasMore) {
        rescanBeside()
        return 0
      }
      return stopped ? 0 : sleepTime(await untilNextDue())
    } catch (error) {
      options.onFailure(error)
      failurePause = Math.min(LONGEST_RETRY, failurePause * 2)
      return failurePause
    }
  }

  /**
   * Takes the slots of the jobs and starts them. If another claim follows at once, the jobs start only after
   * it was sent, in a `setImmediate`. So the server is working while the runs are made.
   */
  function take({ jobs, hasMore, truncatedAfter }: Claim): void {
    startJobs()
    for (const { kind, queue } of jobs) slots.take(kind, queue)
    options.onClaimed(jobs, truncatedAfter)
    notStarted = jobs
    if (hasMore) setImmediate(startJobs)
    else startJobs()
  }

  function startJobs(): void {
    const jobs = notStarted
    notStarted = NONE
    if (jobs.length === 0) return
    try {
      options.take(jobs)
    } catch (error) {
      options.onFailure(error)
    }
  }

  async function untilNextDue(): Promise<number> {
    // Checked again, because the room for jobs that wait for a slot may be gone since the claim. Without
    // room no queue is asked, and the loop must wake when a slot is freed.
    wakeup.isFull = slots.free() === 0
    const due = await claimer.nextDue()
    const poll = options.pollMs()
    return due === null ? poll : Math.min(poll, due - clock.now())
  }

  function sleepTime(untilDue: number): number {
    const isRescanning = rescanBeside()
    if (untilDue <= 0) return nextRetry()
    wakeup.isIdle = true
    return isRescanning ? untilDue : Math.min(untilDue, claimer.untilRescan(), LONGEST_UNSCANNED)
  }

  function nextRetry(): number {
    const pause = retry
    retry = Math.min(LONGEST_RETRY, retry * 2)
    return pause
  }

  /**
   * Searches for jobs that were committed late, if it is time for that. The loop does not wait for it,
   * because the scan may be long, and its connection busy or dead. If it finds jobs, the loop wakes. It
   * also wakes if the scan fails, so that it is tried again.
   */
  function rescanBeside(): boolean {
    if (!claimer.mayRescan()) return false
    rescan = claimer.rescan().then(
      (found) => {
        if (found) wakeup.wake()
      },
      (error: unknown) => {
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
        claimer.requestRescan()
        wakeup.wake()
        return
      }
      if (hint.type !== 'due' || !options.served.has(hint.queue)) return
      positions.lowerQueue(hint.queue, hint.dueAt)
      if (hint.dueAt <= clock.now()) wakeup.wake()
      else wakeup.wakeAt(hint.dueAt)
    },
    stop() {
      stopped = true
      wakeup.wake()
    },
  }
}
