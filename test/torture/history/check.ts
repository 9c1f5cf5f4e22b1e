import { capViolations } from './caps.ts'
import { effectViolations } from './effects.ts'
import { eventViolations } from './events.ts'
import type { Fact } from './fact.ts'
import { scheduleViolations } from './schedules.ts'
import { historyOf } from './history.ts'
import { jobViolations } from './jobs.ts'
import { lockViolations } from './locks.ts'
import { runViolations } from './runs.ts'
import { settlementViolations } from './settlements.ts'
import { timeViolations } from './times.ts'

/**
 * Checks a history against Millrace's guarantees, and returns a message for each violation:
 *
 * - every acknowledged job ended exactly once or still waits;
 * - no two runs of a job overlap under valid leases, and run numbers increase;
 * - effects of `run.transaction` happen exactly once;
 * - nothing started before it was due or after it expired;
 * - caps are never exceeded;
 * - each boundary of a schedule is fired once;
 * - each consumer sees each event, in order;
 * - a lock has one holder at a time, with increasing tokens.
 */
export function checkHistory(
  facts: readonly Fact[],
  { skew = MAX_SKEW_MS }: { readonly skew?: number } = {},
): readonly string[] {
  const history = historyOf(facts, skew)
  return RULES.flatMap((rule) => rule(history))
}

// How far the clocks of two clients may differ: each is off by up to half a round trip of 500 ms.
const MAX_SKEW_MS = 500
const RULES = [
  jobViolations,
  runViolations,
  settlementViolations,
  effectViolations,
  timeViolations,
  capViolations,
  scheduleViolations,
  eventViolations,
  lockViolations,
]
