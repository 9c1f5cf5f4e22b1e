import { isDeepStrictEqual } from 'node:util'
import { decodeJson } from '../../core/json.ts'
import { overriddenSettings, recompute } from '../define/computed-options.ts'
import type { Stamp } from '../define/options.ts'
import type { KeyedContext } from './keyed-context.ts'
import { initialCarry } from '../define/definition.ts'
import { encodeCarry, encodeInput, parsePassed, readInput } from '../define/input.ts'
import { decisionFrom } from '../define/merge-rule.ts'
import type { JournalEntry } from '../job.ts'
import type { KeyedJob } from './keyed-job.ts'

/** What happens to the waiting job. Input and carry are JSON text, ready to be written. */
export type MergeStep =
  | { readonly type: 'keep' }
  | { readonly type: 'independent'; readonly isUnreadable?: true }
  | { readonly type: 'replace'; readonly payload: string }
  | {
      readonly type: 'merge'
      readonly payload: string
      readonly carry: string | null
      /** The options for the merged input. Undefined: the kind computes none. */
      readonly stamp?: Stamp | undefined
      /** The function has reset the carry to its initial value. */
      readonly startsOver?: true
    }

/** The job that is waiting with the same key. */
export interface ExistingJob {
  readonly id: string
  readonly run: number
  readonly failures: number
  /** Null: its row in `jobs` is missing, or it is a message of an outbox. */
  readonly payload: string | null
  readonly carry: string | null
  /** Read only if the kind has a merge function. */
  readonly journal: readonly JournalEntry[]
}

/** Whether a merge function decides about this job. */
export function hasMergeFunction({ keyed: { definition, mode } }: KeyedJob): boolean {
  return mode.type !== 'debounce' && typeof definition.merge !== 'string'
}

/**
 * Decides between a new job and the one that is already waiting with its key. If the merge function
 * throws, the caller of `enqueue` gets the error, and the waiting job stays as it was.
 *
 * The stored input or carry of the waiting job may be unreadable. `'replace'` overwrites it. A
 * merge function cannot be called, so the caller tries another job of the key. If the row with the input is
 * missing, the new job is inserted as an independent job.
 */
export async function decideMerge(
  job: KeyedJob,
  waiting: ExistingJob,
  { maxPayload, queues, warn }: Pick<KeyedContext, 'maxPayload' | 'queues' | 'warn'>,
): Promise<MergeStep> {
  const { definition, mode } = job.keyed
  const { merge } = definition
  const { payload: stored } = waiting
  if (stored === null) return { type: 'independent' }
  // A debounced job always gets the latest input: `merge` does not apply.
  if (mode.type === 'debounce' || merge === 'replace')
    return { type: 'replace', payload: job.payload }
  if (typeof merge === 'string') return { type: merge }
  const existing = await existingSide(job, { ...waiting, payload: stored })
  if (existing === null) return { type: 'independent', isUnreadable: true }
  const hasCarry = definition.carry !== null
  const decision = decisionFrom(merge(existing, await incomingSide(job)), hasCarry)
  if (decision === 'replace') return { type: 'replace', payload: job.payload }
  if (typeof decision === 'string') return { type: decision }
  const payload = encodeInput(definition, decision.input, { maxPayload, warn })
  // Checks that the handler can read the new input: better an error for the caller than a dead job later.
  const parsed: unknown = await parsePassed(definition, decision.input, payload)
  const stamp = mergedStamp(job, parsed, queues)
  if (!hasCarry) return { type: 'merge', payload, stamp, carry: null }
  const carry = encodeCarry(definition, decision.carry, warn)
  const equals = (other: unknown): boolean => isDeepStrictEqual(decodeJson(carry), other)
  const startsOver =
    waiting.carry !== null &&
    !equals(decodeJson(waiting.carry)) &&
    equals(initialCarry(definition, parsed))
  return { type: 'merge', payload, stamp, carry, ...(startsOver && { startsOver }) }
}

function mergedStamp(
  { stamp, keyed: { definition, parsed, passed } }: KeyedJob,
  merged: unknown,
  queues: KeyedContext['queues'],
): Stamp | undefined {
  if (definition.derived.length === 0) return undefined
  // A schedule of an earlier release has not stored what its call passed.
  const kept = passed ?? overriddenSettings(stamp, { definition, parsed, queues })
  return recompute(stamp, { definition, parsed: merged, queues }, kept)
}

/** The waiting job, as passed to the merge function. Null: it cannot be read. */
async function existingSide(
  { keyed: { definition } }: KeyedJob,
  {
    id,
    run,
    failures,
    payload,
    carry: stored,
    journal,
  }: ExistingJob & { readonly payload: string },
): Promise<object | null> {
  try {
    const parsed: unknown = await readInput(definition, payload)
    const carry = stored === null ? initialCarry(definition, parsed) : decodeJson(stored)
    return { id, run, failures, input: inputOf(payload), carry, journal }
  } catch {
    return null
  }
}

async function incomingSide({ payload, keyed: { definition } }: KeyedJob): Promise<object> {
  // From the stored text, because the caller may have changed its object since the call.
  const parsed: unknown = definition.carry === null ? null : await readInput(definition, payload)
  const carry = initialCarry(definition, parsed)
  // A copy: the merge function may change it, and the caller still has the original.
  return { input: inputOf(payload), carry }
}

// No input (undefined) is stored as JSON null.
function inputOf(payload: string): unknown {
  return decodeJson(payload) ?? undefined
}
