import type { Bulk, Changed, ChangedStep, Ids } from './change/bulk.ts'
import type { CancelOptions } from './change/cancel.ts'
import type { CleanupFilter } from './change/cleanup.ts'
import type { CopyOptions } from './change/copy.ts'
import type { EventsOptions, JobNews } from './events/event-stream.ts'
import type { ExplainReport } from './inspect/explain.ts'
import type { FinishedJob, JobRecord, JobKind } from './define/kind.ts'
import type { Failures, FailuresOptions } from './stats/failures.ts'
import type {
  DeadFilter,
  DeadListOptions,
  DeadSummary,
  JobFilter,
  JobListOptions,
  JobSummary,
  Listing,
  ListOptions,
  SearchListing,
  SummaryListOptions,
} from './inspect/list-options.ts'
import type { JournalEntry } from './job.ts'
import type { RetryOptions, RetryResult } from './change/redrive.ts'
import type { Reschedule, RescheduleOptions } from './change/reschedule.ts'
import type { Rates, RatesOptions } from './stats/rates.ts'
import type { TimeSeries, TimeSeriesOptions } from './stats/time-series.ts'
import type { JobTotals } from './stats/totals.ts'
import type { Stats, Count, StatsOptions } from './stats/stats.ts'
import type { JobStep, StepListOptions } from './inspect/steps.ts'
import type { JobTexts } from './inspect/text-records.ts'
import type { WaitOptions } from './inspect/wait.ts'
import type { WaitForStepOptions } from './inspect/wait-for-step.ts'
import type { JobSignal } from './inspect/signals.ts'
import type { SignalSender } from './workflow/signal-sender.ts'
import type { CountOptions } from './stats/count.ts'
import type { RemoveOptions } from './change/remove.ts'
import type { LogLine } from './inspect/logs.ts'

/**
 * Reads jobs, and changes them manually: `mill.jobs`. `which` is an id, an array of ids or a filter.
 */
export interface Jobs extends SignalSender<Ids | Omit<JobFilter, 'kind'>> {
  /**
   * Returns a job, or null if there is no record of it. With a kind, its input and result are typed, and a job of
   * another kind returns null. With `{ text: true }` its documents are returned as the exact JSON text that is stored.
   *
   * @example
   * const job = await mill.jobs.get(charge, id)
   * if (job?.state === 'completed') return job.result
   */
  get(id: string): Promise<JobRecord | null>
  get(id: string, options: { readonly text: true }): Promise<JobTexts | null>
  get<K extends JobKind>(kind: K, id: string): Promise<JobRecord<K> | null>
  /**
   * Lists jobs, newest first. Iterate over the list, or read one page of it. Some filters are slow
   * among millions of jobs: see `JobFilter`. `within` limits the time of a page.
   *
   * @example
   * for await (const job of mill.jobs.list({ state: 'dead' })) …
   * const { items } = await mill.jobs.list({ state: 'dead' }, { bodies: false, limit: 50 }).page()
   */
  list<K extends JobKind = JobKind>(
    filter: JobFilter<K>,
    options: SummaryListOptions,
  ): SearchListing<JobSummary<K>>
  list<K extends JobKind = JobKind>(
    filter?: JobFilter<K>,
    options?: JobListOptions,
  ): SearchListing<JobRecord<K>>
  /**
   * Lists dead jobs by the time they died, newest first, without inputs and other documents.
   *
   * @example
   * const { items, next } = await mill.jobs.dead({ kind: 'charge' }, { limit: 50 }).page()
   */
  dead<K extends JobKind = JobKind>(
    filter?: DeadFilter<K>,
    options?: DeadListOptions,
  ): SearchListing<DeadSummary<K>>
  /**
   * Groups the failures of the last hour by kind and error: failed runs, including those of jobs that are
   * retried, and lost workers. Errors are the same if their names and the first lines of their
   * messages are; numbers in them do not matter. The newest 5 000 dead jobs and 5 000 journal entries
   * are read.
   *
   * @example
   * const { groups } = await mill.jobs.failures({ last: '1d' })
   * const [{ kind, error }] = groups
   * await mill.jobs.retry({ state: 'dead', kind, error })
   */
  failures(options?: FailuresOptions): Promise<Failures>
  /** The history of a job: each run, and each change from outside. Oldest first. */
  journal(id: string, options?: ListOptions): Listing<JournalEntry>
  /**
   * The lines of `run.log`, of all runs, oldest first.
   *
   * @example
   * for await (const { at, text } of mill.jobs.log(id)) console.log(at, text)
   */
  log(id: string, options?: ListOptions): Listing<LogLine>
  /**
   * The steps of a workflow, in the order in which it started them. A wait is listed from its start, a
   * `run.step` once an attempt has ended, or its last one has started. The list is empty for any other job.
   *
   * @example
   * for await (const { name, outcome } of mill.jobs.steps(id)) console.log(name, outcome)
   */
  steps(id: string, options?: StepListOptions): Listing<JobStep>
  /** The signals that were sent to a job, oldest first, without their data. */
  signals(id: string, options?: ListOptions): Listing<JobSignal>
  /**
   * Waits until a job has ended, and returns it. A job that fails and is retried has not ended. The
   * client learns of the end by a notification, or by polling within a second.
   *
   * Throws `UnknownJobError` if there is no record of the job, or it is of another kind;
   * `WaitTimeoutError` after `timeout` (default: none); or the reason of `signal`.
   *
   * @example
   * const job = await mill.jobs.wait(charge, id, { timeout: '30s' })
   * if (job.state === 'completed') return job.result
   */
  wait(id: string, options?: WaitOptions): Promise<FinishedJob>
  wait<K extends JobKind>(kind: K, id: string, options?: WaitOptions): Promise<FinishedJob<K>>
  /**
   * Waits until a step of a workflow has completed, and returns its recorded result. The job continues. The name
   * may also be that of a call, a signal or a sleep. The client polls, every 20 ms at first and at least every 250 ms.
   *
   * Throws `StepFailedError` or `CallFailedError` if the step has failed permanently; `StepNotReachedError` if the
   * job has ended without it; `UnknownJobError`; `WaitTimeoutError` after `timeout` (default: none); or the
   * reason of `signal`.
   *
   * @example
   * const seat = await mill.jobs.waitForStep(id, 'reserve', { timeout: '5s' })
   */
  waitForStep(id: string, name: string, options?: WaitForStepOptions): Promise<unknown>
  /**
   * Cancels jobs. A pending job ends at once. A running job must stop itself: its `run.signal`
   * aborts with `CancelledError` within a second, in whatever process it runs. If its handler
   * returns anyway, the job is completed; otherwise it is cancelled. With `force` a running
   * job ends at once, and what its handler returns is ignored. `applied` counts the jobs that have ended or got a
   * cancel request.
   *
   * Jobs are changed 500 at a time. With `within` the call ends after that time, and `next` is the
   * `cursor` to resume from. An empty filter or a blank `text` is an error. Throws `DatabaseError` if
   * another transaction has held one of the jobs for five seconds.
   *
   * @example
   * await mill.jobs.cancel(id, { by: 'ada', why: 'the order was withdrawn' })
   * await mill.jobs.cancel({ kind: 'report', state: 'pending' }, { dryRun: true })
   */
  cancel(which: Ids | JobFilter, options?: CancelOptions): Promise<ChangedStep>
  /**
   * Runs dead or cancelled jobs again. They have no failures and no expiry, and are due now unless you pass `due`. They keep
   * their id, and the journal keeps how they had ended. Jobs in other states do not change.
   *
   * A workflow repeats the failure that ended it. It keeps completed steps, and failures that its handler
   * caught and recovered from. With `from` it also repeats that step and all later ones.
   *
   * @example
   * await mill.jobs.retry({ kind: 'charge', state: 'dead', finishedAfter: outageStart })
   */
  retry(which: Ids | JobFilter, options?: RetryOptions): Promise<RetryResult>
  /**
   * Changes when pending jobs are due, their priority or their queue. Jobs in other states do not change.
   *
   * @example
   * await mill.jobs.reschedule(id, { delay: 0 })   // now
   * await mill.jobs.reschedule({ queue: 'mail', state: 'pending' }, { priority: 'low' })
   */
  reschedule(
    which: Ids | JobFilter,
    to: Reschedule,
    options?: RescheduleOptions,
  ): Promise<ChangedStep>
  /**
   * Deletes pending and ended jobs with everything stored for them: input, result, journal, log, steps, signals and the
   * completed hook. It cannot be undone, and fires no hook. Running jobs only count in `matched`.
   *
   * Nothing keeps waiting: a parent sees the child as cancelled, unfinished children are cancelled, the next message
   * of the key gets its turn, and `jobs.wait` throws `UnknownJobError`. An empty filter, or a field that is undefined,
   * is an error. `decisions.list({ what: 'remove-jobs' })` has who removed how many jobs, and of the filter only the kind.
   *
   * @example
   * await mill.jobs.remove({ input: { customerId: 7 } }, { by: 'ada', why: 'erasure request' })
   */
  remove(which: Ids | JobFilter, options?: RemoveOptions): Promise<ChangedStep>
  /**
   * Enqueues a copy of a job, whatever its state: the same kind, input, queue, priority and
   * options, due now. It has no dedup key, no expiry and no schedule, and starts without a carry. The journal of the
   * new job names the original. Throws `UnknownJobError`, `InvalidInputError` or `PayloadTooLargeError`.
   *
   * The copy of a message from an outbox is delivered at once, outside of the order of its key.
   *
   * @example
   * const { id } = await mill.jobs.copy(old, { input: { ...job.input, cents: 500 }, by: 'ada' })
   */
  copy(id: string, options?: CopyOptions): Promise<{ readonly id: string }>
  /**
   * Returns a kind with the stored options of a job: queue, priority, retries, lease, timeout, retention, cost and hooks.
   * It is for tools that enqueue without the definition. It accepts any input, and has no group, key or expiry. Throws
   * `UnknownJobError`.
   *
   * @example
   * await mill.enqueue(await mill.jobs.kindOf(id), { orderId: 7 }, { delay: '5m' })
   */
  kindOf(id: string): Promise<JobKind>
  /**
   * Deletes the records of jobs that ended before a time, or longer ago than a duration, with their
   * journals. Their `keep` option is ignored. Jobs that have not ended stay. The server
   * reads all jobs that have ended, even in a dry run.
   *
   * @example
   * await mill.jobs.cleanup({ finishedBefore: '30d', state: 'completed' })
   */
  cleanup(filter: CleanupFilter, options?: Bulk): Promise<Changed>
  /**
   * Explains why a pending job is not running: it is not due or suspended, its queue is paused, there is
   * no worker for it, a limit is reached, or other jobs come first. Throws `UnknownJobError`.
   *
   * @example
   * const { summary, reasons } = await mill.jobs.explain(id)
   */
  explain(id: string): Promise<ExplainReport>
  /**
   * Events of jobs as they happen: created, started, completed … They come from all processes that
   * opened their client with `events: true`. The first one is `{ event: 'resync' }`, when the
   * client has started to listen. Events can get lost, so use them for display, not for application logic. The
   * iteration ends with `signal`, or when the client closes. Throws `InvalidOptionError` if the client was opened with
   * `wake: 'poll'`.
   *
   * @example
   * for await (const news of mill.jobs.events({ signal })) {
   *   if (news.event === 'dead') alert(`${news.kind} ${news.id} is dead`)
   * }
   */
  events(options?: EventsOptions): AsyncIterable<JobNews>
  /**
   * Counts jobs by queue and kind, in one snapshot: waiting and why, running, dead, and done in the
   * last minute. Counts are exact up to 100 000 in a queue. It takes a few milliseconds, but about 300 ms for each
   * queue in which 100 000 jobs wait. So do not call it in each request, or pass `queue`: then it
   * reads only those queues.
   *
   * @example
   * const { total, workers } = await mill.jobs.stats()
   * if (total.due.value > 0 && workers.alive === 0) alert('no worker is running')
   */
  stats(options: StatsOptions | undefined): Promise<Stats>
  stats(): Promise<Stats>
  /**
   * Counts the jobs that `list` would return. With `queue`, and states other than `completed`, the server reads only
   * that queue, in one snapshot. Other filters cost as much as for a list.
   *
   * @example
   * const { value, exact } = await mill.jobs.count({ queue: 'mail', state: 'pending' }, { upTo: 1_000 })
   */
  count<K extends JobKind = JobKind>(filter?: JobFilter<K>, options?: CountOptions): Promise<Count>
  /**
   * How many jobs were enqueued, completed and failed, per time step, and how long they waited and ran,
   * by queue and kind. The numbers are up to ten seconds old. Jobs that the SQL function `enqueue` created are not
   * counted.
   *
   * @example
   * const { total, kinds } = await mill.jobs.rates({ last: '1h', every: '1m' })
   * const failed = total.failed.reduce((sum, each) => sum + each, 0)
   */
  rates(options?: RatesOptions): Promise<Rates>
  /**
   * Throughput, failures, wait time and backlog in 60 to 120 steps, of all jobs or of a queue or kind, as the charts of
   * the dashboard show them. It is fast for any range, because workers store the sums of each step.
   *
   * @example
   * const { steps } = await mill.jobs.timeSeries({ last: '30d', queue: 'mail' })
   * const peak = Math.max(...steps.map(({ backlog }) => backlog?.value ?? 0))
   */
  timeSeries(options?: TimeSeriesOptions): Promise<TimeSeries>
  /**
   * The same counts since counting began, by queue and kind, for monitoring. Beyond 1 000 pairs of queue
   * and kind the rest is summed as queue `other` and kind `other`. `millrace/metrics` writes them for
   * Prometheus.
   *
   * @example
   * const died = (await mill.jobs.totals()).reduce((sum, { dead }) => sum + dead, 0)
   */
  totals(): Promise<readonly JobTotals[]>
}
