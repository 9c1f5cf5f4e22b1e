import { toArrayLiteral } from '../../../core/array-literal.ts'
import { instantText } from '../../../core/time/instant-text.ts'
import type { JobEvents } from '../../../core/contracts/job-events.ts'
import type { Lane } from '../../../database/connections/executor.ts'
import { MAX_INT4 } from '../../../database/statement.ts'
import { afterUnstarted } from '../../settle/outcome.ts'
import { strayLeases } from '../../lease/lease-statements.ts'
import type { ExpiredLeaseRow } from '../../lease/lease-statements.ts'
import { recoverRuns } from '../../settle/settle-statements.ts'
import type { JobUpdateRow } from '../../settle/settle-statements.ts'
import { emitSettled } from '../../settle/run-events.ts'
import { NO_CLAIM } from './claim-statements.ts'
import type { Shared } from '../../worker-context.ts'

/**
 * Claims whose response was lost with the connection. Such a claim may have committed, or may still do
 * so, and then this worker holds leases it does not know of. It finds them by the time of the claim, before
 * each new claim until a lease has run out, and returns the jobs unstarted.
 */
export interface LostClaims {
  /** A claim is sent at this time. Returns a new claim number for it. */
  markSent(instant: number): number
  markResolved(instant: number): void
  /** No response came, and none will. `key`: the claim number, or the job id of a direct start. */
  markLost(instant: number, key: number | string): void
  /** Whether a lost claim created this lease. The time alone does not tell: two claims may share it. */
  has(lease: ExpiredLeaseRow): boolean
  /** Whether a claim of this time still waits for its response. */
  isInFlight(startedAt: number): boolean
  /** Finds the leases of lost claims and puts their jobs back. */
  returnAll(): Promise<void>
  /** Whether there are lost claims to search for. */
  readonly isSearching: boolean
}

export interface LostClaimsOptions extends Shared<'worker' | 'clock' | 'hintUntil'> {
  readonly lane: Lane
  /** How long to search for a lost claim: one lease. */
  readonly searchTimeoutMs: number
  readonly events?: JobEvents | undefined
}

export function createLostClaims(options: LostClaimsOptions): LostClaims {
  const { worker, clock, lane } = options
  // How many claims were sent at a time: two may leave in the same millisecond.
  const inFlight = new Map<number, number>()
  const lost = new Map<number | string, { readonly instant: number; readonly until: number }>()
  let lastClaim = 0

  async function returnAll(): Promise<void> {
    if (lost.size === 0) return
    const instants = [...lost.values()].map(({ instant }) => instantText(instant))
    const found = await lane.run(strayLeases, { worker, instants: toArrayLiteral(instants) })
    const updates = new Map(found.filter(has).map((lease) => [lease.job_id, released(lease)]))
    if (updates.size > 0) {
      const rows = await lane.run(recoverRuns, {
        fates: JSON.stringify([...updates.values()]),
        recovered_by: null,
        lapsed_before: 'infinity',
        hint_until: options.hintUntil(),
      })
      emitSettled(
        options.events,
        rows.map((row) => ({ ...row, update: updates.get(row.id) })),
      )
    }
    for (const [key, { until }] of lost) if (clock.elapsed() > until) lost.delete(key)
  }

  function has({ claim, job_id: id, started_at }: ExpiredLeaseRow): boolean {
    return lost.get(claim === NO_CLAIM ? id : claim)?.instant === started_at
  }

  function removeInFlight(instant: number): void {
    const left = (inFlight.get(instant) ?? 0) - 1
    if (left > 0) inFlight.set(instant, left)
    else inFlight.delete(instant)
  }

  return {
    markSent(instant) {
      inFlight.set(instant, (inFlight.get(instant) ?? 0) + 1)
      lastClaim = (lastClaim % MAX_INT4) + 1
      return lastClaim
    },
    has,
    markResolved: removeInFlight,
    markLost(instant, key) {
      removeInFlight(instant)
      lost.set(key, { instant, until: clock.elapsed() + options.searchTimeoutMs })
    },
    isInFlight: (startedAt) => inFlight.has(startedAt),
    returnAll,
    get isSearching() {
      return lost.size > 0
    },
  }
}

function released(lease: ExpiredLeaseRow): JobUpdateRow {
  const { job_id: id, run, worker } = lease
  return { id, run, worker, ...afterUnstarted(lease) }
}
