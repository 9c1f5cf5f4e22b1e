import type { OptionTexts } from '../format/option-texts.ts'

/** The property of a client that has its `StoredOptions`. Registered, like `CLIENT_CONTEXT`. */
export const STORED_OPTIONS: unique symbol = Symbol.for('millrace.stored-options')

/** With its hooks, the options of a published kind that every job gets. The SQL function `published_policy` has the same list. */
export const POLICY_OPTIONS = ['retry', 'timeout', 'lease'] as const

/** A hidden option of `send`: more options of `enqueue` for the job of the message, such as its id. `runNow` takes only the id. */
export const JOB_OPTIONS: unique symbol = Symbol.for('millrace.job-options')

/**
 * For the command line and the dashboard, which enqueue without the code of a kind. The texts
 * leave out options that have the built-in default. `Kind` is `JobKind`, which this layer cannot import.
 */
export interface StoredOptions<Kind> {
  /** The constant part of a published kind. The caller has to deal with what is computed. */
  constantKind(name: string, merge: 'replace' | 'keep' | undefined): Promise<Kind>
  /** The same with only its `POLICY_OPTIONS` and hooks, as the SQL function `enqueue` applies them in that queue. */
  policyKind(
    name: string,
    merge: 'replace' | 'keep' | undefined,
    queue: string | undefined,
  ): Promise<Kind>
  /** What a job would get from this call. */
  ofCall(kind: Kind, options: object): OptionTexts
  ofJob(id: string): Promise<OptionTexts | null>
  ofSchedule(name: string): Promise<OptionTexts | null>
}

export function storedOptionsOf<Kind>(mill: object): StoredOptions<Kind> {
  return Reflect.get(mill, STORED_OPTIONS)
}
