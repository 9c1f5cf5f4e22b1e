import { instantText } from '../../core/time/instant-text.ts'
import { runDetached } from '../../core/async/run-detached.ts'
import { rejectClosed } from '../../core/async/closed.ts'
import { wait } from '../../core/async/wait.ts'
import type { Executor } from '../../database/connections/executor.ts'
import { withRetries } from '../../database/connections/with-retries.ts'
import { DatabaseError } from '../../errors.ts'
import type { QueueSettings } from '../../queues/queue-settings.ts'
import { latestDueTime } from '../claim/latest-due-time.ts'
import { claimHandles } from '../claim/claim-statements.ts'
import type { ClaimedRow } from '../claim/claim-statements.ts'
import { probeParams } from '../claim/probe-params.ts'
import { lanesOf, planClaim } from '../claim/probes.ts'
import { inOrder } from '../claim/queue-turns.ts'
import { createQueueFinder } from '../claim/queues/queue-finder.ts'
import { createScanPositions } from '../claim/scan-positions.ts'
import { createLostClaims } from '../maintenance/lost-claims.ts'
import { emitStarted } from '../settle/run-events.ts'
import type { Warnings } from '../warnings.ts'
import type { CheckedClaim } from './claim-options.ts'

/**
 * Claims the jobs for handles. If the response of a claim is lost, the leases that it may have
 * created are searched for before the next claim and once a second, and their jobs are put back
 * without a failure. Priorities are strict here: callers that take a few jobs now and then get no
 * fairness.
 */
export interface HandleClaimer {
  claim(checked: CheckedClaim): Promise<readonly ClaimedRow[]>
  /**
   * Ends the search for lost claims, with a final check. To be called when `signal` has aborted.
   */
  close(): Promise<void>
}

export interface HandleClaimerOptions {
  readonly worker: string
  readonly executor: Executor
  readonly queueSettings: QueueSettings
  readonly hintUntil: () => string
  /** Aborts when the client is closed. */
  readonly signal: AbortSignal
  readonly warn: Warnings['of']
}

/** How long to retry a statement while the database is unreachable. */
export const RETRY_TIMEOUT_MS = 10_000
const SEARCH_TIMEOUT_MS = 60_000
const SEARCH_INTERVAL_MS = 1_000
// A slow network makes the clock uncertain by a quarter of a second at most. If it is more, the
// clock was set wrong, and waiting would not help.
const MAX_CLOCK_UNCERTAINTY_MS = 1_000

const SEARCH_FAILED = 'the search for a lost claim failed'

interface Claimed {
  readonly rows: readonly ClaimedRow[]
  /** The claim selected jobs that were due by this time. */
  readonly dueBefore: number
}

export function createHandleClaimer(options: HandleClaimerOptions): HandleClaimer {
  const { worker, executor, queueSettings, hintUntil, signal, warn } = options
  const { clock } = executor
  const lostClaims = createLostClaims({
    worker,
    clock,
    lane: executor.lane('maintenance'),
    searchTimeoutMs: SEARCH_TIMEOUT_MS,
    hintUntil,
    events: executor.events,
  })
  let lastInstant = 0
  let turn = 0
  let searching: Promise<void> | undefined

  /**
   * A job that this client has just enqueued is due by its own clock. If that clock may be ahead of
   * the server's, a claim does not see the job yet. So if a claim finds nothing, it is repeated
   * once the job is certainly due.
   */
  async function claimDue(checked: CheckedClaim): Promise<readonly ClaimedRow[]> {
    const due = clock.now()
    const end = due + RETRY_TIMEOUT_MS
    for (;;) {
      const { rows, dueBefore } = await withRetries({ clock, until: () => end, signal }, () =>
        claimRows(checked),
      )
      if (rows.length > 0 || dueBefore >= due) return rows
      const untilCertain = due - latestDueTime(clock.now(), executor.aheadMs())
      if (untilCertain > MAX_CLOCK_UNCERTAINTY_MS || clock.now() > end) return rows
      await wait(clock, Math.max(0, untilCertain), signal)
    }
  }

  async function claimRows({ kinds, served, limit, leaseMs }: CheckedClaim): Promise<Claimed> {
    if (signal.aborted) return rejectClosed()
    await lostClaims.returnAll()
    const names = [...kinds.keys()].map((name) => ({ name, concurrency: null }))
    const space = { queues: served.names ?? [], queueCaps: new Map(), lanes: lanesOf(names) }
    const room = {
      freeOfKind: () => limit,
      freeOfQueue: (queue: string) => (queueSettings.isPaused(queue) ? 0 : limit),
    }
    const positions = createScanPositions()
    const lanes = { claimLane: executor.lane('claim'), scanLane: executor.lane('maintenance') }
    const queueFinder = createQueueFinder({ clock, served, space, positions, ...lanes })
    await queueFinder?.search()
    const state = { slots: room, positions, turn, limit }
    const plan = planClaim(space, state, queueFinder?.next(limit, room))
    if (plan.rows.length === 0) return { rows: [], dueBefore: Number.POSITIVE_INFINITY }
    turn += 1
    // Connecting may set the clock, so read the time after it: leases start then.
    await executor.lane('claim').ready()
    const instant = Math.max(clock.now(), lastInstant + 1)
    lastInstant = instant
    const dueBefore = latestDueTime(instant, executor.aheadMs())
    const claim = lostClaims.markSent(instant)
    try {
      const rows = await executor.lane('claim').run(claimHandles, {
        ...probeParams(plan.rows),
        most: limit,
        worker,
        claim,
        lease_ms: leaseMs,
        due_before: instantText(dueBefore),
        now: instantText(instant),
      })
      lostClaims.markResolved(instant)
      emitStarted(executor.events, rows, { worker, now: instant })
      return { rows: inOrder(rows, plan), dueBefore }
    } catch (error) {
      if (error instanceof DatabaseError && error.outcomeUnknown) searchFor(instant, claim)
      else lostClaims.markResolved(instant)
      throw error
    }
  }

  function searchFor(instant: number, claim: number): void {
    lostClaims.markLost(instant, claim)
    searching ??= runDetached(searchLoop).finally(() => {
      searching = undefined
    })
  }

  async function searchLoop(): Promise<void> {
    while (lostClaims.isSearching && !signal.aborted) {
      await wait(clock, SEARCH_INTERVAL_MS, signal)
      await lostClaims.returnAll().catch(warn(SEARCH_FAILED))
    }
  }

  return {
    claim: claimDue,
    async close() {
      await searching
      await lostClaims.returnAll().catch(warn(SEARCH_FAILED))
    },
  }
}
