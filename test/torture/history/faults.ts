import { capViolations } from './caps.ts'
import { effectViolations } from './effects.ts'
import { eventViolations } from './events.ts'
import type { Fact } from './fact.ts'
import { scheduleViolations } from './fires.ts'
import { historyOf } from './history.ts'
import { jobViolations } from './jobs.ts'
import { lockViolations } from './locks.ts'
import { runViolations } from './runs.ts'
import { settlementViolations } from './settlements.ts'
import { timeViolations } from './times.ts'

/**
 * The promise of Millrace, held against a history: every acknowledged job ended exactly once or
 * still waits; no two runs of a job at once under valid leases; run numbers grow; effects of
 * `run.transaction` exactly once; nothing started before it was due or after it expired; caps never
 * exceeded; each boundary of a schedule once; each event seen by each consumer, in order; one holder
 * of a lock at a time, with growing tokens. Pure: facts in, one sentence for each fault out.
 */
export function faultsOf(
  facts: readonly Fact[],
  { skew = MAX_SKEW_MS }: { readonly skew?: number } = {},
): readonly string[] {
  const history = historyOf(facts, skew)
  return RULES.flatMap((rule) => rule(history))
}

// By so much, in milliseconds, may the clocks of two clients differ: each is off by up to half a round trip of 500.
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
