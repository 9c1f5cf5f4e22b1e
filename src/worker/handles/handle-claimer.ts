import { runDetached } from '../../core/async/run-detached.ts'
import { rejectClosed } from '../../core/async/closed.ts'
import { wait } from '../../core/async/wait.ts'
import { secureRandom } from '../../core/id.ts'
import { RETRY_TIMEOUT_MS, withRetries } from '../../database/connections/with-retries.ts'
import type { QueueSettings } from '../../queues/queue-settings.ts'
import { latestDueTime } from '../claim/send/claim-sender.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import { hasGroupOption, createLimitedQueues } from '../claim/limits/limited-queues.ts'
import { createLimitWaits } from '../claim/limits/limit-waits.ts'
import { createOnDemandClaimer, spaceOf } from '../claim/on-demand-claimer.ts'
import type { OnDemandClaimer } from '../claim/on-demand-claimer.ts'
import { createKindPublisher } from '../presence/kind-publisher.ts'
import { createLostClaims } from '../claim/send/lost-claims.ts'
import { emitStarted } from '../settle/run-events.ts'
import type { CheckedClaim } from './claim-options.ts'
import { createHandleMaintenance } from './handle-maintenance.ts'
import type { HandleMaintenanceOptions } from './handle-maintenance.ts'
import { createHandleSender } from './handle-sender.ts'
import { createAdmission } from '../claim/send/admission.ts'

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

export interface HandleClaimerOptions extends Omit<HandleMaintenanceOptions, 'lostClaims'> {
  readonly hintUntil: () => string
  readonly queueSettings: QueueSettings
  /** Aborts when the client is closed. */
  readonly signal: AbortSignal
}

const SEARCH_TIMEOUT_MS = 60_000
const SEARCH_INTERVAL_MS = 1_000
// A slow network makes the clock uncertain by a quarter of a second at most. If it is more, the
// clock was set wrong, and waiting would not help.
const MAX_CLOCK_UNCERTAINTY_MS = 1_000

const MAX_CLAIMERS = 100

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
  const maintenance = createHandleMaintenance({ ...options, lostClaims })
  const publisher = createKindPublisher({ worker, executor, isOneOff: true, warn })
  /** For each combination of kinds, queues and lease, so that its queues and groups take turns from call to call. */
  const claimers = new Map<string, OnDemandClaimer>()
  let lastClaim: Promise<unknown> = Promise.resolve()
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

  function claimRows(checked: CheckedClaim): Promise<Claimed> {
    const claimed = lastClaim.then(() => claimNow(checked))
    lastClaim = claimed.catch(() => undefined)
    return claimed
  }

  async function claimNow(checked: CheckedClaim): Promise<Claimed> {
    if (signal.aborted) return rejectClosed()
    const claimer = claimerFor(checked)
    // Connecting may set the clock, so read the time after it.
    await executor.lane('claim').ready()
    await publisher.report()
    await maintenance.catchUp()
    const now = clock.now()
    const dueBefore = latestDueTime(now, executor.aheadMs())
    try {
      const rows = await claimer.claim(checked.limit)
      emitStarted(executor.events, rows, { worker, now })
      return { rows, dueBefore }
    } finally {
      if (lostClaims.isSearching) {
        searching ??= runDetached(searchLoop).finally(() => {
          searching = undefined
        })
      }
    }
  }

  function claimerFor({ kinds, queues, served, leaseMs }: CheckedClaim): OnDemandClaimer {
    const key = JSON.stringify([[...kinds.keys()], queues, leaseMs])
    const known = claimers.get(key)
    if (known !== undefined) return known
    const lane = executor.lane('claim')
    const space = spaceOf(served.names ?? [], kinds.values())
    const waits = createLimitWaits({ clock, random: secureRandom })
    const admit = createAdmission({ worker, executor, hintUntil, kinds: kinds.values() })
    const claimer: OnDemandClaimer = createOnDemandClaimer({
      ...options,
      lostClaims,
      admit,
      space,
      served,
      limits: createLimitedQueues({
        kinds: [...kinds.values()],
        served,
        settings: queueSettings,
        waits,
        lane,
      }),
      sender: createHandleSender({
        worker,
        space,
        lostClaims,
        admit,
        claimLane: lane,
        leaseMs,
        onGroups: () => claimer.startSearching(),
      }),
    })
    if ([...kinds.values()].some(hasGroupOption)) claimer.startSearching()
    publisher.add(kinds.values())
    if (claimers.size >= MAX_CLAIMERS) claimers.clear()
    claimers.set(key, claimer)
    return claimer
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
      await Promise.all([searching, publisher.close()])
      await lostClaims.returnAll().catch(warn(SEARCH_FAILED))
    },
  }
}
