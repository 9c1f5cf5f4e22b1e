import type { Executor, Lane } from '../../database/connections/executor.ts'
import { releaseReruns } from '../../jobs/dedup/rerun-statements.ts'
import { pruneJobs } from '../../jobs/retention-statements.ts'
import { wakeJobs } from '../../jobs/workflow/signal-statements.ts'
import { lapsedLeases } from '../lease/lease-statements.ts'
import {
  anyLapsedLease,
  anyOldRecord,
  anyRerun,
  anySignalOrChild,
  anySuspension,
} from './precheck-statements.ts'
import type { Precheck } from './precheck-statements.ts'
import { checkSuspensions } from './suspensions.ts'

// The callers of these statements treat an empty result as no work.
const PRECHECKS: ReadonlyMap<string, Precheck> = new Map([
  [lapsedLeases.name, anyLapsedLease],
  [releaseReruns.name, anyRerun],
  [wakeJobs.name, anySignalOrChild],
  [checkSuspensions.name, anySuspension],
  [pruneJobs.name, anyOldRecord],
])

// After a precheck has found work, more is likely. A busy member must not pay for both statements.
const BUSY_MS = 60_000

/**
 * A fleet cannot prepare statements for all its members, so planning is most of the cost of an idle one. A member
 * therefore sends a large maintenance statement only if a small one has just found rows for it.
 */
export function createMaintenanceLane(executor: Pick<Executor, 'lane' | 'clock' | 'origin'>): Lane {
  const { clock, origin } = executor
  const lane = executor.lane('maintenance')
  if (origin.member === undefined) return lane
  const busyUntil = new Map<Precheck, number>()
  return {
    ...lane,
    async run(statement, params) {
      const precheck = PRECHECKS.get(statement.name)
      if (precheck !== undefined && clock.elapsed() >= (busyUntil.get(precheck) ?? -Infinity)) {
        if ((await lane.run(precheck, params)).length === 0) return []
        busyUntil.set(precheck, clock.elapsed() + BUSY_MS)
      }
      return lane.run(statement, params)
    },
  }
}
