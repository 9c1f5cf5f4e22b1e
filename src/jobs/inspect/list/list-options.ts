import type { DurationInput } from '../../../core/time/duration.ts'
import type { RecordedError } from '../../../core/recorded-error.ts'
import type { ErrorKey } from '../dead/error-key.ts'
import type { DeadJob, JobKind, JobRecord, PendingJob, InputOf } from '../../define/kind.ts'
import type { DeadReason, JobState } from '../../job.ts'
import type { InputPattern } from './input-pattern.ts'
import type { JsonText } from '../../../core/json-text.ts'
import type { TimeInput } from '../../../core/time/instant.ts'

/**
 * A job without its input, carry, attachment, result and error stack, as listed with
 * `bodies: false`.
 */
export type JobSummary<K extends JobKind = JobKind> = SummaryOf<JobRecord<K>>

/** An error without its stack. */
export type ErrorSummary = Pick<RecordedError, 'name' | 'message' | 'code' | 'status' | 'causes'>

/** A dead job without its documents, as listed by `mill.jobs.dead`. */
export type DeadSummary<K extends JobKind = JobKind> = SummaryOf<DeadJob<K>>

type Bodies = 'input' | 'carry' | 'attachment' | 'result'

type SummaryOf<Job> = Job extends { readonly error: unknown }
  ? Omit<Job, Bodies | 'error'> & { readonly error: ErrorSummary | null }
  : Omit<Job, Bodies>

/** A position in a list. It is an opaque, URL-safe string that does not expire. */
export type Cursor = string & { readonly '~cursor': true }

/** One page of a list. */
export interface Page<T> {
  readonly items: readonly T[]
  /** The cursor of the next page. Null if this is the last page. */
  readonly next: Cursor | null
}

/**
 * A lazy list. Iterate over it to get all items, or call `page()` to get one page. Nothing is read
 * until you do.
 *
 * @example
 * ```ts
 * for await (const job of mill.jobs.list({ state: 'dead' })) console.log(job.id)
 *
 * const { items, next } = await mill.jobs.list({ state: 'dead' }, { limit: 50 }).page()
 * ```
 */
export interface Listing<T> extends AsyncIterable<T> {
  /** Reads one page. To read the following page, pass its `next` as the `cursor` of a new list. */
  page(): Promise<Page<T>>
}

/** The progress of a search: how many jobs it has scanned, and up to which time. */
export interface Looked {
  /** How many jobs it read, whether they matched or not. */
  readonly count: number
  /** The time of the last job that it read; null if it read none. */
  readonly until: Date | null
  /** Whether there are no more jobs to read. */
  readonly ended: boolean
}

/**
 * One page of search results. With a time limit, it may be empty and still have a `next` cursor.
 */
export interface SearchPage<T> extends Page<T> {
  /** How far the search got. */
  readonly looked: Looked
}

/** A lazy list of search results. Each page also reports the progress of the search. */
export interface SearchListing<T> extends Listing<T> {
  /** Reads one page, with the progress of the search. */
  page(): Promise<SearchPage<T>>
}

/**
 * Selects the jobs that match all the fields you set. Time bounds are exclusive.
 *
 * Some fields are slow if few jobs match, because the server then scans all completed jobs; their
 * comments note this. Except for `text` and `input`, they are fast if `state` excludes
 * `'completed'`. With the list option `trustIds`, time bounds are fast too.
 *
 * A field that is `undefined` is an error in a change. In a read, that applies to `id`, `group`,
 * `dedupKey`, `parent`, `schedule` and `input`.
 *
 * @example
 * ```ts
 * mill.jobs.list({
 *   kind: 'charge',
 *   state: ['dead', 'cancelled'],
 *   finishedAfter: new Date(Date.now() - 3_600_000),
 * })
 * ```
 */
export interface JobFilter<K extends JobKind = JobKind> {
  /** Only jobs with these ids; the server reads no others. An empty array matches nothing. */
  id?: string | readonly string[]
  /**
   * Only jobs of these kinds. For a rare or unknown kind, the server scans all completed jobs. A
   * list avoids that with the index that `millrace doctor` suggests.
   */
  kind?: K | string | readonly (K | string)[] | undefined
  /**
   * Only jobs in these queues. For a rare or unknown queue, the server scans all completed jobs. A
   * list avoids that with the index that `millrace doctor` suggests.
   */
  queue?: string | readonly string[] | undefined
  /** Only jobs in these groups. Without `queue`, it matches the groups in every queue. */
  group?: string | readonly string[]
  /** Only jobs in these states. */
  state?: JobState | readonly JobState[] | undefined
  /**
   * Only pending jobs that wait for these reasons: see `PendingJob`. Without `state`, jobs in other
   * states do not match.
   */
  waiting?: Waiting | readonly Waiting[] | undefined
  /** Only jobs enqueued after this time. If few match, the server scans all completed jobs. */
  createdAfter?: TimeInput | undefined
  /** Only jobs enqueued before this time. If few match, the server scans all completed jobs. */
  createdBefore?: TimeInput | undefined
  /** Only jobs that ended after this time. If few match, the server scans all completed jobs. */
  finishedAfter?: TimeInput | undefined
  /** Only jobs that ended before this time. If few match, the server scans all completed jobs. */
  finishedBefore?: TimeInput | undefined
  /** Only jobs with a run that failed or was lost after this time. The server scans all jobs that match the other fields. */
  failedAfter?: TimeInput | undefined
  /** Only dead jobs with one of these reasons. A workflow that failed because a step or child gave up counts as `'gave-up'`. */
  cause?: DeadReason | readonly DeadReason[] | undefined
  /** Only dead jobs that are acknowledged, themselves or through their workflow. With `false`, only the other dead jobs. */
  acknowledged?: boolean | undefined
  /** Only jobs with this deduplication key. The server scans all completed jobs. */
  dedupKey?: string
  /** Only jobs enqueued by the schedule with this name. */
  schedule?: string
  /** Only the children of the workflow with this id. The server reads no other jobs. */
  parent?: string
  /** Only jobs whose input, as JSON text, contains this substring. The server scans all jobs. */
  text?: string | undefined
  /**
   * Only jobs whose input contains this value, as with PostgreSQL's `@>`: `{ customerId: 7 }`.
   * Objects may have more fields, and arrays more items. An empty object, an empty array or
   * `undefined` inside it is an error. The server scans all jobs that match the other fields.
   */
  input?: NoInfer<NonNullable<InputPattern<InputOf<K>>> | AnyIfUntyped<K>> | JsonText
  /**
   * Only dead jobs with this error. Pass the `error` of a group from `jobs.failures()`, or of any
   * dead job. Numbers in the message are ignored, except an HTTP status, and `#` matches any
   * number.
   */
  error?: ErrorKey | undefined
}

// Only `any` lets a filter without a kind be combined with any kind: `{ ...filter, kind }`.
// oxlint-disable-next-line typescript/no-explicit-any -- see above
type AnyIfUntyped<K extends JobKind> = unknown extends InputOf<K> ? any : never

/** Options for listing jobs, journal entries, log lines and signals. */
export interface ListOptions {
  /**
   * The sort order. Default: `'newest'` first for jobs, and `'oldest'` first for the journal, log
   * and signals of a job.
   */
  order?: 'newest' | 'oldest' | undefined
  /**
   * The page size. If you set it, it also limits the total number of items in an iteration.
   * Default: pages of 100, and no limit on an iteration.
   */
  limit?: number | undefined
  /** Where to continue: `next` from the previous page. Default: the first page. */
  cursor?: Cursor | string | undefined
  /** Aborts the listing, which then rejects with the signal's reason. */
  signal?: AbortSignal | undefined
}

/** Options for `mill.jobs.list`. */
export interface JobListOptions extends ListOptions {
  /**
   * Skips this many jobs, for numbered pages: at most 100 000. The server reads the skipped jobs,
   * and pages shift when jobs are added, so prefer `cursor`. It cannot be combined with `cursor` or
   * `within`. Default: 0.
   */
  offset?: number | undefined
  /**
   * Starts the list at this time: with the jobs enqueued before it, or after it if the oldest come
   * first. It uses the timestamps in the ids. Default: the start of the list.
   */
  from?: TimeInput | undefined
  /**
   * A time limit for each page. When it is reached, the page contains the jobs found so far, which
   * may be fewer than `limit`, and `next` continues from there. Default: no limit.
   */
  within?: DurationInput | undefined
  /**
   * Searches `createdAfter`, `createdBefore` and `finishedBefore` by the timestamps in the ids,
   * which is fast even among millions of jobs. It misses jobs with a custom `id` if that was
   * generated more than ten minutes before the job was enqueued, or more than a minute after.
   * Default: `false`.
   */
  trustIds?: boolean | undefined
  /** Whether to return full records. Pass `false` for a `JobSummary`. Default: `true`. */
  bodies?: true | undefined
}

/** Options for `mill.jobs.list` when it returns summaries instead of full records. */
export interface SummaryListOptions extends Omit<JobListOptions, 'bodies'> {
  /** Omits the input, carry, attachment, result and error stack. */
  bodies: false
}

/** The filter of `mill.jobs.dead`. Its fields work as in `JobFilter`. */
export interface DeadFilter<K extends JobKind = JobKind> {
  /** Only jobs of these kinds. */
  kind?: JobFilter<K>['kind']
  /** Only jobs in these queues. */
  queue?: JobFilter['queue']
  /** Only jobs in these groups. */
  group?: string | readonly string[]
  /** Only jobs that died with this error. */
  error?: JobFilter['error']
}

/** Options for `mill.jobs.dead`. */
export interface DeadListOptions extends Pick<ListOptions, 'limit' | 'cursor' | 'signal'> {
  /**
   * A time limit for each page. When it is reached, the page contains the jobs found so far, which
   * may be fewer than `limit`, and `next` continues from there. Default: no limit.
   */
  within?: DurationInput | undefined
}

/** Why a pending job waits. Filters and counts distinguish `suspended` workflows from other `paused` jobs. Filters also select `refused` jobs. */
export type Waiting = PendingJob['waiting'] | 'suspended' | 'refused'
