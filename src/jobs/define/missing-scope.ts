import { asRefusal } from '../../core/refusal.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import type { DedupMode } from './dedup-options.ts'
import type { Definition } from './definition.ts'

// A call that arrives while a workflow of its key waits must be dropped for a payment, and must run for a sync. So a
// workflow's key has no default scope (ADR 44).

/** `throttle` and `merge: 'independent'` also say what such a call does. A debounce ignores `merge`. */
export function lacksScope(mode: DedupMode, merge: Definition['merge']): boolean {
  if (mode.type === 'debounce') return mode.lacksScope === true
  return mode.type === 'pending' && mode.lacksScope === true && merge !== 'independent'
}

export function missingScopeError({ name, dedup }: Definition, of: 'call' | 'job'): Error {
  const rule = `kind ${describeValue(name)} is a workflow, so its dedup key needs a scope. ${cureOf(dedup, of)}`
  return asRefusal('missing-scope', new InvalidOptionError('dedup.scope', undefined, rule))
}

/** A job that exists needs the cure in its kind, because a worker cannot see that the calls were corrected. */
function cureOf(dedup: Definition['dedup'], of: 'call' | 'job'): string {
  // The scope of a call would replace the debounce.
  if (dedup?.mode.type === 'debounce')
    return "Name one beside debounce in the kind's dedup. Use 'live' with rerun: true to wait for the earlier workflow of the key, or 'pending' to start a second one beside it."
  const inKind =
    dedup === null ? 'the kind, as dedup: { key: () => undefined, scope }' : "the kind's dedup"
  const where = of === 'call' ? "the call or in the kind's dedup" : inKind
  return `Name one in ${where}. Use 'record' with keep.completed for work that must happen once, such as a payment, 'live' for one workflow at a time, 'live' with rerun: true to copy changing state, or 'pending' if a repeated call may start a second workflow.`
}
