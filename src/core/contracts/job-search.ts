/**
 * As a key of a `JobFilter`, it holds a `JobSearch`. A string and not a symbol: a client from an older copy of the
 * package then rejects the filter, where it would otherwise change jobs that do not match.
 */
export const SEARCH = '~search'

/**
 * A condition that only the caller can decide, as the dashboard does on redacted inputs. Results, counts and cursors
 * depend on `accepts` alone, so the prefilter must pass every job that it accepts.
 */
export interface JobSearch {
  readonly prefilter: Prefilter
  /** Without it, all jobs that match the other fields of the filter are accepted. */
  readonly accepts?: ((job: Candidate) => boolean) | undefined
}

/** Conditions on the JSON text of an input, which the server checks in this order, the cheapest first. */
export interface Prefilter {
  readonly substring?: string
  /** A property name, and how its value begins, without quotes. An array passes, too. */
  readonly property?: { readonly name: string; readonly start: string }
  /** Regular expressions of PostgreSQL. */
  readonly patterns?: readonly string[]
  /** The input and the key are compared with their ASCII letters in lower case. */
  readonly ignoresCase?: boolean
  /** A job with this dedup key passes whatever its input is. */
  readonly orKey?: string
}

export interface Candidate {
  readonly kind: string
  readonly dedupKey: string | null
  /** The stored JSON text. */
  readonly input: string
}

/** What a list shows of a job besides its summary. */
export interface JobPreview {
  readonly id: string
  readonly dedupKey: string | null
  /** The start of the stored JSON text. Empty if the input is too large to read. */
  readonly input: string
  readonly isTruncated: boolean
  /** For a suspended job: its latest open steps, in order, and how many are open. */
  readonly steps: readonly OpenStep[]
  readonly openSteps: number
}

export interface OpenStep {
  readonly name: string
  readonly type: 'sleep' | 'signal' | 'call' | 'call-many'
  /** Milliseconds. */
  readonly until: number | null
  /** For `run.receive`: the names of its signals. */
  readonly accepts: readonly string[] | null
}

/** Reads the previews of jobs with one statement. `maxLength` limits each input, in characters. */
export type ReadPreviews = (
  ids: readonly string[],
  maxLength: number,
) => Promise<readonly JobPreview[]>
