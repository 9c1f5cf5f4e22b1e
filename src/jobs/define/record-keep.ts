import { isObject } from '../../core/objects.ts'
import { asRefusal } from '../../core/refusal.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import { DEFAULT_POLICY } from './policy.ts'
import type { DedupRule } from './dedup-options.ts'
import type { Settings } from './stamped-options.ts'

// A key with scope `record` ends when its job's record is deleted. Only the author knows how late a duplicate can come, so
// `keep.completed` has no default for it (ADR 88). The SQL function `add_job` repeats these rules.

/** Whether the kind or the call names the scope. A call with another scope still leaves a record that holds the kind's key. */
export function usesRecordScope(ofKind: DedupRule | null, ofCall?: unknown): boolean {
  return ofKind?.mode.type === 'record' || (isObject(ofCall) && ofCall['scope'] === 'record')
}

export function missingKeepError(kind: string, where: string): Error {
  const rule = `a key of kind ${describeValue(kind)} has scope 'record', so it ends when its job's record is deleted. How late can a duplicate come? Name that period in ${where}, as in keep: { completed: '90d' } or 'forever'.`
  return asRefusal('missing-keep', new InvalidOptionError('keep.completed', undefined, rule))
}

/**
 * `named` has the settings of the kind and the call. The result adds the states that they leave out, so that a dead or
 * cancelled job holds its key at least as long as a completed one. A longer default still applies.
 */
export function withRecordKeep(named: Settings, ofQueue: Settings | undefined): Settings {
  const { keepCompleted: completed } = named
  if (completed === undefined) return named
  const { keepCancelled = DEFAULT_POLICY.keep.cancelled, keepDead = DEFAULT_POLICY.keep.dead } =
    ofQueue ?? {}
  return {
    keepCancelled: longer(keepCancelled, completed),
    keepDead: longer(keepDead, completed),
    ...named,
  }
}

// Null means forever.
function longer(a: number | null, b: number | null): number | null {
  return a === null || b === null ? null : Math.max(a, b)
}
