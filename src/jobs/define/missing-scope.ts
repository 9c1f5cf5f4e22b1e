import { asRefusal } from '../../core/refusal.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import type { DedupMode } from './dedup-options.ts'
import type { Definition } from './definition.ts'

// A call that arrives while a workflow of its key waits must be dropped for a payment, and must run for a sync. So a
// workflow's key has no default scope (ADR 44).

/** `debounce`, `throttle` and `merge: 'independent'` also say what such a call does. */
export function lacksScope(mode: DedupMode, merge: Definition['merge']): boolean {
  return mode.type === 'pending' && mode.lacksScope === true && merge !== 'independent'
}

/** A job that exists needs the cure in its kind, because a worker cannot see that the calls were corrected. */
export function missingScopeError({ name, dedup }: Definition, of: 'call' | 'job'): Error {
  const inKind =
    dedup === null ? 'the kind, as dedup: { key: () => undefined, scope }' : "the kind's dedup"
  const where = of === 'call' ? "the call or in the kind's dedup" : inKind
  const rule = `kind ${describeValue(name)} is a workflow, so its dedup key needs a scope. Name one in ${where}. Use 'record' for work that must happen once, such as a payment, 'live' with rerun: true to copy changing state, or 'pending' if a repeated call may start a second workflow.`
  return asRefusal('missing-scope', new InvalidOptionError('dedup.scope', undefined, rule))
}
