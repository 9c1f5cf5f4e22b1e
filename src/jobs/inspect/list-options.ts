import type { Duration } from '../../core/time/duration.ts'
import type { RecordedError } from '../../core/recorded-error.ts'
import type { ErrorKey } from './error-key.ts'
import type { DeadJob, JobKind, JobRecord, PendingJob, InputOf } from '../define/kind.ts'
import type { JobState } from '../job.ts'
import type { InputPattern } from './input-pattern.ts'
import type { JsonText } from '../../core/json-text.ts'

/**
 * A job in a list with `bodies: false`: without input, carry, attachment and result, and without
 * the stack of its error.
 */
export type JobSummary<K extends JobKind = JobKind> = SummaryOf<JobRecord<K>>

/** An error without its stack. */
export type ErrorSummary = Pick<RecordedError, 'name' | 'message' | 'code' | 'status' | 'causes'>

/** A dead job in a list of `jobs.dead()`. */
export type DeadSummary<K extends JobKind = JobKind> = SummaryOf<DeadJob<K>>

type Bodies = 'input' | 'carry' | 'attachment' | 'result'

type SummaryOf<Job> = Job extends { readonly error: unknown }
  ? Omit<Job, Bodies | 'error'> & { readonly error: ErrorSummary | null }
  : Omit<Job, Bodies>

/** A position in a list. An opaque string that stays valid and is URL-safe. */
export type Cursor = string & { readonly '~cursor': true }

/** One page of a list. `next` is the cursor of the next page; null: this is the last one. */
export interface Page<T> {
  readonly items: readonly T[]
  readonly next: Cursor | null
}

/**
 * A list. Iterate over it to get everything, or call `page()` to get one page. Until then nothing is read.
 *
 * @example
 * for await (const job of mill.jobs.list({ state: 'dead' })) …
 * const { items, next } = await mill.jobs.list({ state: 'dead' }, { limit: 50 }).page()
 */
export interface Listing<T> extends AsyncIterable<T> {
  page(): Promise<Page<T>>
}

/** How far a search went. */
export interface Looked {
  /** How many jobs it read, whether they matched or not. */
  readonly count: number
  /** The time of the last job that it read; null if it read none. */
  readonly until: Date | null
  /** Whether there are no more jobs to read. */
  readonly ended: boolean
}

/** A page of a search. With a time limit it may be empty and still have `next`. */
export interface SearchPage<T> extends Page<T> {
  readonly looked: Looked
}

/** The results of a search. Each page says how far the search went. */
export interface SearchListing<T> extends Listing<T> {
  page(): Promise<SearchPage<T>>
}

/**
 * Selects the jobs that match all the fields you set. Time bounds are exclusive.
 *
 * Some filters are slow if few jobs match, because the server then searches all completed jobs.
 * Their comments say so. They are fast if `state` leaves out `'completed'`, except `text` and `input`. With the
 * option `trustIds` of a list, times are fast too.
 *
 * @example
 * mill.jobs.list({ kind: 'charge', state: ['dead', 'cancelled'], finishedAfter: yesterday })
 */
export interface JobFilter<K extends JobKind = JobKind> {
  /** The server reads only these jobs. An empty array matches nothing. */
  id?: string | readonly string[] | undefined
  /** If the kind is rare or does not exist, the server searches all completed jobs. */
  kind?: K | string | readonly (K | string)[] | undefined
  /** If the queue is rare or does not exist, the server searches all completed jobs. */
  queue?: string | readonly string[] | undefined
  /** One group or several. Without `queue` it matches that group in every queue. */
  group?: string | readonly string[] | undefined
  state?: JobState | readonly JobState[] | undefined
  /** Why pending jobs wait, as in `PendingJob`. Without `state` only pending jobs match. */
  waiting?: Waiting | readonly Waiting[] | undefined
  /** If few jobs match, the server searches all completed jobs. */
  createdAfter?: Date | undefined
  /** If few jobs match, the server searches all completed jobs. */
  createdBefore?: Date | undefined
  /** If few jobs match, the server searches all completed jobs. */
  finishedAfter?: Date | undefined
  /** If few jobs match, the server searches all completed jobs. */
  finishedBefore?: Date | undefined
  /** The server searches all completed jobs. */
  dedupKey?: string | undefined
  /** The name of the schedule that enqueued the job. */
  schedule?: string | undefined
  /** The id of the workflow that called the job. The server reads only the children of that job. */
  parent?: string | undefined
  /** A substring of the input's JSON text. The server searches all jobs. */
  text?: string | undefined
  /**
   * Only jobs whose input contains this value, as with PostgreSQL's `@>`: `{ customerId: 7 }`. Objects may have more
   * fields, and arrays more items. An empty object, an empty array or `undefined` inside it is an error. The server
   * searches all jobs of the other fields.
   */
  input?: NoInfer<NonNullable<InputPattern<InputOf<K>>>> | JsonText | undefined
  /**
   * Only dead jobs with this error: `error` of a group of `jobs.failures()`, or of any dead job.
   * Numbers in the message do not matter, except an HTTP status. `#` matches any number.
   */
  error?: ErrorKey | undefined
}

export interface ListOptions {
  /** Default `'newest'` first. */
  order?: 'newest' | 'oldest' | undefined
  /**
   * The page size, default 100. It also limits the total of an iteration, which otherwise yields all items.
   */
  limit?: number | undefined
  /** Where to continue: `next` of the previous page. */
  cursor?: Cursor | string | undefined
  signal?: AbortSignal | undefined
}

export interface JobListOptions extends ListOptions {
  /**
   * Skips this many jobs, for numbered pages: at most 100 000. The server reads the skipped jobs, and pages shift when
   * jobs are added, so prefer `cursor`. It cannot be combined with `cursor` or `within`.
   */
  offset?: number | undefined
  /**
   * Starts the list at this time: with the jobs enqueued before it, or after it if the oldest come
   * first. It uses the timestamps in the ids.
   */
  from?: Date | undefined
  /**
   * How long a page may search. After that time it ends with the jobs it has found, perhaps fewer
   * than `limit`, and `next` continues from there. Default: until the page is full.
   */
  within?: Duration | undefined
  /**
   * Searches `createdAfter`, `createdBefore` and `finishedBefore` by the timestamps in the ids, which is fast even
   * among millions of jobs. It misses jobs with a custom `id` if that was generated more than ten minutes before the
   * job was enqueued, or more than a minute after. Default false.
   */
  trustIds?: boolean | undefined
  /** `false` returns `JobSummary`. Default true: full records. */
  bodies?: true | undefined
}

/** Options for a list of `JobSummary`. */
export interface SummaryListOptions extends Omit<JobListOptions, 'bodies'> {
  /** Leaves out input, carry, attachment and result, and the stack of the error. */
  bodies: false
}

/** Which dead jobs to list. */
export interface DeadFilter<K extends JobKind = JobKind> {
  kind?: JobFilter<K>['kind']
  queue?: JobFilter['queue']
  group?: JobFilter['group']
  error?: JobFilter['error']
}

export interface DeadListOptions extends Pick<ListOptions, 'limit' | 'cursor' | 'signal'> {
  /**
   * How long a page may search. After that time it ends with the jobs it has found, perhaps fewer
   * than `limit`, and `next` continues from there. Default: until the page is full.
   */
  within?: Duration | undefined
}

/** Why a pending job waits. Filters and counts distinguish `suspended` workflows from other `paused` jobs. */
export type Waiting = PendingJob['waiting'] | 'suspended'
