import type { Finding } from '../finding.ts'
import type { Facts } from './facts.ts'
import {
  pausedTooLong,
  waitingTooLong,
  withoutFreeSlot,
  withoutWorker,
  stoppedTooLong,
} from './queue-rules.ts'
import {
  failingRuns,
  haltedOutboxes,
  lateSchedules,
  lostRuns,
  stoppedConsumers,
} from './run-rules.ts'
import type { TargetOf } from '../targets.ts'

/**
 * What needs attention: the findings of each rule, in the order of the rules, and within a rule the
 * oldest first.
 */
export function attention(facts: Facts, targetOf: TargetOf): readonly Finding[] {
  return [
    withoutWorker(facts),
    waitingTooLong(facts, targetOf),
    failingRuns(facts),
    lateSchedules(facts),
    haltedOutboxes(facts),
    withoutFreeSlot(facts),
    [...pausedTooLong(facts), ...stoppedTooLong(facts)],
    stoppedConsumers(facts),
    lostRuns(facts),
  ].flatMap((found) => found.toSorted(bySince))
}

// Findings without a time come last, in the order of their rule.
function bySince(one: Finding, other: Finding): number {
  const [first, second] = [one, other].map(({ since }) => since?.getTime() ?? NO_TIME)
  return (first ?? NO_TIME) - (second ?? NO_TIME)
}

const NO_TIME = Number.MAX_SAFE_INTEGER
