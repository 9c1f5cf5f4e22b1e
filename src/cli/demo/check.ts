import type { Evidence } from './evidence.ts'
import type { Delivery } from './payloads.ts'
import { recount } from './recount.ts'
import { RULES } from './rules.ts'

/** A rule, and its violations. `faults` is a field of the `--json` output. */
export interface Finding {
  readonly rule: string
  readonly faults: readonly string[]
}

/**
 * Compares the tables with the webhooks that arrived. It is a pure function, and returns one finding
 * for each rule.
 */
export function check(evidence: Evidence, deliveries: readonly Delivery[]): readonly Finding[] {
  const input = { evidence, deliveries, expected: recount(deliveries) }
  return RULES.map(({ rule, findViolations }) => ({ rule, faults: findViolations(input) }))
}

export function isCorrect(findings: readonly Finding[]): boolean {
  return findings.every(({ faults }) => faults.length === 0)
}
