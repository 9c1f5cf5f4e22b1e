import { isFunction, isObject } from '../../core/objects.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { JournalEntry } from '../job.ts'
import type { DedupRule } from './dedup-options.ts'

/** The new job, as passed to a merge function. */
export interface MergeSide<In, Carry> {
  readonly input: In
  readonly carry: Carry
}

/** The waiting job, as passed to a merge function. */
export interface MergeExisting<In, Carry> extends MergeSide<In, Carry> {
  readonly id: string
  /** How many runs have started. */
  readonly run: number
  readonly failures: number
  readonly journal: readonly JournalEntry[]
}

type Merged<In, Carry> = [Carry] extends [undefined] ? { input: In } : { input: In; carry: Carry }

/** What a merge function may return: the name of a strategy, or the input (and carry) that the waiting job gets. */
export type MergeDecision<In, Carry> = 'keep' | 'replace' | 'independent' | Merged<In, Carry>

/**
 * What `enqueue` does if a job with the same dedup key is already waiting:
 *
 * - `'replace'` (default): the waiting job gets the new input;
 * - `'keep'`: the waiting job stays as it is;
 * - `'independent'`: both jobs run, possibly at the same time;
 * - a function, which decides and can combine the inputs. It must not be async. Inputs are as they
 *   were passed to `enqueue`, before the schema transformed them. With `jsonOf` they are the stored
 *   JSON.
 *
 * @example
 * ```ts
 * import { defineJob, typed } from 'millrace'
 *
 * defineJob('recount', {
 *   input: typed<{ shop: string; since: number }>(),
 *   dedup: ({ shop }) => shop,
 *   // Unlike a list of changes, this input does not grow during an outage.
 *   merge: (existing, incoming) => ({
 *     input: { ...incoming.input, since: Math.min(existing.input.since, incoming.input.since) },
 *   }),
 * })
 * ```
 */
export type Merge<In, Carry, Passed = In> =
  | 'keep'
  | 'replace'
  | 'independent'
  | ((
      existing: MergeExisting<In, Carry>,
      incoming: MergeSide<In, Carry>,
    ) => MergeDecision<In | Passed, Carry>)

/** The `merge` option of a kind, validated: a strategy or a function. */
export type MergeRule = MergeStrategy | ((existing: unknown, incoming: unknown) => unknown)

export type MergeStrategy = 'keep' | 'replace' | 'independent'

/** A validated decision: a strategy, or the input and carry that the waiting job gets. */
export type Decision = MergeStrategy | { readonly input: unknown; readonly carry: unknown }

const STRATEGIES: ReadonlySet<unknown> = new Set(['keep', 'replace', 'independent'])

/** Checks the `merge` option of a kind. Default `replace`. */
export function readMerge(value: unknown, dedup: DedupRule | null = null): MergeRule {
  if (value === undefined) return 'replace'
  if (dedup?.mode.type === 'record') {
    throw new InvalidOptionError(
      'merge',
      value,
      "with scope: 'record' an enqueue never changes the existing job. Remove merge, or use another scope.",
    )
  }
  if (isStrategy(value) || isFunction(value)) return value
  throw new InvalidOptionError(
    'merge',
    value,
    "pass 'keep', 'replace', 'independent' or a function of both jobs",
  )
}

/**
 * Checks what a merge function returned. A promise is not allowed: when it settles, the job that the
 * function decided about may have started.
 */
export function decisionFrom(returned: unknown, hasCarry: boolean): Decision {
  if (isStrategy(returned)) return returned
  // The error is thrown below. If the promise rejects later, that must not end the process as an unhandled rejection.
  if (returned instanceof Promise) returned.catch(() => undefined)
  if (isObject(returned) && 'input' in returned && !('then' in returned)) {
    const carry = 'carry' in returned ? returned['carry'] : undefined
    // A carry is an error if the kind has none: it would be dropped silently.
    if (hasCarry ? 'carry' in returned : carry === undefined)
      return { input: returned['input'], carry }
  }
  const shape = hasCarry ? '{ input, carry }' : '{ input }'
  throw new InvalidOptionError(
    'merge',
    returned,
    `a merge function must return 'keep', 'replace', 'independent' or ${shape}, not a promise`,
  )
}

function isStrategy(value: unknown): value is MergeStrategy {
  return STRATEGIES.has(value)
}
