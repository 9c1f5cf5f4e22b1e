import { encodeOptions, storedFields } from '../../core/job-options.ts'
import { groupOf } from '../../core/stored-queue.ts'
import type { Declaration } from '../define/declaration.ts'
import { hasRerun } from '../define/dedup-options.ts'
import type { JobRow } from '../inspect/inspect-statements.ts'

// A copy is always inserted, because someone has asked for exactly this job. It only takes its turn among the
// jobs of its dedup key (ADR 87). Messages of an outbox have their own order.

export interface CopyFacts {
  readonly declaration: Declaration | null
  readonly hasNewInput: boolean
  /** The key that the kind computes from the new input. Undefined: the caller has passed no kind. */
  readonly computedKey: string | null | undefined
  /** The stored queue of the copy, with its group. */
  readonly queue: JobRow['queue']
}

/**
 * The dedup key of a copy. Null: it has none, or the key is unknown. A wrong key would be worse than none, because calls
 * with that key would be merged into the copy, or dropped.
 */
export function dedupKeyOfCopy(original: JobRow, facts: CopyFacts): string | null {
  const { declaration, hasNewInput, computedKey = declaration?.dedup?.key ?? null } = facts
  if (isMessage(original, declaration)) return null
  const key = hasNewInput ? computedKey : original.dedup_key
  // The key belongs to the group of the original, whose calls would be refused if another group held it.
  const isOfOtherGroup =
    key === original.dedup_key &&
    storedFields(original.options).isWithinGroup === true &&
    groupOf(facts.queue) !== groupOf(original.queue)
  return isOfOtherGroup ? null : key
}

export function isMessage({ options }: JobRow, declaration: Declaration | null): boolean {
  return declaration?.outbox !== undefined || 'key' in storedFields(options)
}

/** The options of a copy with a dedup key. It supersedes no job, none supersedes it, and it needs no scope. */
export function withCopyRules(
  options: string | null,
  original: JobRow,
  declaration: Declaration | null,
): string | null {
  const {
    lacksScope: _mark,
    isKeyFree: _free,
    isReplacing: _replacing,
    isExclusive: _exclusive,
    ...rest
  } = storedFields(options)
  const mode = declaration?.dedup?.mode
  const isLive =
    original.dedup_key === null
      ? mode !== undefined && (mode.type === 'live' || hasRerun(mode))
      : storedFields(original.options).isExclusive === true
  return encodeOptions({ ...rest, isExclusive: isLive || undefined })
}
