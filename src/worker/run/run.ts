import { shareWithAllCopies } from '../../core/copies.ts'
import type { Duration } from '../../core/time/duration.ts'
import { checkDuration } from '../../core/time/duration.ts'
import { checkInstant } from '../../core/time/instant.ts'
import { checkOptions } from '../../core/names.ts'
import type { OneOf } from '../../core/one-of.ts'
import { recordError } from '../../core/recorded-error.ts'
import { storableText } from '../../core/text.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { JournalEntry } from '../../jobs/job.ts'
import type { CarryOf, InputOf, JobKind, NameOf, StoredInputOf } from '../../jobs/define/kind.ts'
import type { EnqueueOptions, InputArgs } from '../../jobs/define/options.ts'
import type { DueTime } from '../settle/outcome.ts'
import type { Transaction } from '../transaction/run-transaction.ts'
import type { TransactionOf, TransactionSource } from '../transaction/transaction-source.ts'
import type { RunStepOptions, StepFunction, WorkflowRun } from '../steps/workflow-run.ts'

/** How long to pause, or until when. */
export type PauseUntil = OneOf<{ for: Duration } | { until: Date }>

declare const paused: unique symbol

/** What `run.pause` and `run.restart` return. A handler can return it. */
export interface Paused {
  readonly [paused]: true
}

/** One execution of a job. The handler gets it as its second argument. */
export interface Run<K extends JobKind = JobKind> extends WorkflowRun<K> {
  /** The job's id. */
  readonly id: string
  readonly kind: NameOf<K>
  readonly queue: string
  /** Absent if the job has no group. */
  readonly group?: string
  /**
   * The number of this run: 1 for the first, greater for each later one. Never used twice, so it
   * can serve as a fencing token.
   */
  readonly number: number
  /** How many runs of this job failed before this one. */
  readonly failures: number
  /** The job is dead at this failure: its `retry.failures`, or the worker's limit if that is lower. */
  readonly failureLimit: number
  /** Whether the job is dead if this run fails. A step has its own attempts. */
  readonly isLastAttempt: boolean
  /** When the job was enqueued. */
  readonly createdAt: Date
  /** When this run became due: at the enqueue, or at the end of a delay, a backoff or a pause. */
  readonly dueAt: Date
  /** 0 to 9, 0 first. */
  readonly priority: number
  readonly dedupKey: string | null
  /**
   * Aborts when the handler should stop. The reason is a `LeaseLostError`, `RunTimeoutError`,
   * `CancelledError` or `ShutdownError`.
   */
  readonly signal: AbortSignal
  /** When this run times out. Null: the job has no `timeout`. */
  readonly deadline: Date | null
  /**
   * Data that is kept for the next run of this job. Its initial value is the kind's default.
   * Assign to it or change it. A pause, a failure and `checkpoint` save it. When the job
   * completes, it is not saved.
   *
   * It must be JSON. If it is not, the pause or `checkpoint` throws. A handler that does not catch
   * this error ends the job: it is dead at once, and keeps the last carry that was saved.
   */
  carry: CarryOf<K>
  /**
   * Reads what happened to this job before, oldest first: the newest 100 entries, or `limit`, which
   * is 10 000 at most.
   *
   * @example
   * const refusals = (await run.history()).filter((entry) => entry.note === 'refused')
   */
  history(options?: { limit?: number | undefined }): Promise<readonly JournalEntry[]>
  /**
   * Stores a human-readable note with the record of this run. Only the last one is kept, truncated to 8 kB.
   */
  note(text: string): void
  /**
   * Stores a value with the record of this run, as `JSON.stringify` writes it. Only the last one is
   * kept. If it cannot be stored, the record says why, and the run does not fail.
   */
  attach(json: unknown): void
  /**
   * Saves the carry now, if it has changed. If the process crashes, the next run starts with it.
   * Throws `LeaseLostError` if this run has lost its lease, and `DatabaseError` if the database
   * cannot be reached for 10 seconds.
   */
  checkpoint(): Promise<void>
  /**
   * Adds a line to the job's log, which `jobs.log` returns within a second. A job keeps its newest 1 000 lines, each
   * truncated to 2 kB. It never throws, and a database failure does not fail the run.
   */
  log(text: string): void
  /**
   * Reports progress. `jobs.get` shows it while the job runs. Written at most once a second. The message is
   * truncated to 1 kB. `NaN` and `Infinity` are ignored.
   */
  progress(done: number, total: number | undefined, message: string | undefined): void
  progress(done: number, total?: number): void
  /**
   * Ends this run without a failure. The job runs again later, with its carry. It pauses even if
   * the handler does not return the value of this call. If the handler throws afterwards, the run
   * fails. Cannot be combined with `transaction`.
   *
   * @example
   * return run.pause({ for: '5m' })
   */
  pause(until: PauseUntil): Paused
  /**
   * When the handler returns, the job starts over with this input, an empty step log, new
   * idempotency keys and the initial carry. It keeps its id, its options, its dedup key and unread
   * signals. Unfinished children are cancelled. Use it for endless loops. If the input is invalid,
   * the job is dead.
   *
   * @example
   * return run.restart({ ...input, month: input.month + 1 })
   */
  restart<I extends InputOf<K> = InputOf<K>>(
    ...input: NoInfer<
      undefined extends I ? [input?: I | StoredInputOf<K>] : [input: I | StoredInputOf<K>]
    >
  ): Paused
  /**
   * Enqueues a job atomically with this run's outcome. The job exists only if the handler returns or
   * pauses, and is created in the same commit. Resolves when the input is validated; you need not
   * await it. If the input is invalid, it rejects. A handler that does not catch this ends its job:
   * it is dead at once, because another run would fail in the same way.
   */
  enqueue<J extends JobKind>(kind: J, ...args: InputArgs<J, EnqueueOptions>): Promise<void>
  /**
   * Runs `fn` in a transaction that also completes the job. Either both are committed, or neither
   * is, so the effects happen exactly once. Without `db`, the transaction uses one of Millrace's
   * connections. With `db`, your own library opens it, on the same database.
   *
   * It can be called once in a run. The isolation level is READ COMMITTED. If the kind has a
   * `result`, the value that `fn` returns is stored. What the handler does afterwards does not
   * change the outcome.
   *
   * Throws `LeaseLostError`, and rolls everything back, if this run has lost its lease. Throws
   * `InvalidOptionError` for a second call, after a pause, and if `db` is another database. On
   * Millrace's own connections, the server terminates a transaction that is idle for longer than
   * the job's `lease`.
   *
   * @example
   * await run.transaction(async (tx) => {
   *   await tx.query('update accounts set balance = balance - $1 where id = $2', [amount, account])
   * })
   */
  transaction<T>(fn: (tx: Transaction) => Promise<T>): Promise<T>
  transaction<Db extends TransactionSource, T>(
    db: Db,
    fn: (tx: TransactionOf<Db>) => Promise<T>,
  ): Promise<T>
  /**
   * A step of a workflow that writes to the same database. Its writes and its record are one commit, so
   * they happen exactly once. It does not end the job, and a run may have any number of them. Failures
   * are handled as in `step`.
   *
   * @example
   * await run.transaction('book', async (tx) => {
   *   await tx.query('update accounts set balance = balance - $1 where id = $2', [amount, account])
   * })
   */
  transaction<T>(
    name: string,
    fn: StepFunction<[tx: Transaction], T>,
    options?: RunStepOptions,
  ): Promise<T>
  transaction<Db extends TransactionSource, T>(
    name: string,
    db: Db,
    ...step: [fn: StepFunction<[tx: TransactionOf<Db>], T>, options?: RunStepOptions]
  ): Promise<T>
}

export const MAX_NOTE_BYTES = 8_192

/**
 * The string to store for a note of any type: truncated, and without characters that PostgreSQL rejects.
 */
export function noteText(text: unknown, maxBytes: number = MAX_NOTE_BYTES): string {
  return storableText(safeString(text), maxBytes).text
}

function safeString(value: unknown): string {
  try {
    return String(value)
  } catch {
    return recordError(value).message
  }
}

/** When a paused job is due. Throws `InvalidOptionError`. */
export function dueTimeOf(until: unknown): DueTime {
  const options = checkOptions('run.pause()', until, ['for', 'until'])
  const { for: duration, until: date } = options
  if ((duration === undefined) === (date === undefined)) {
    throw new InvalidOptionError('pause', until, 'pass either "for" or "until".')
  }
  return duration === undefined
    ? { due_ms: checkInstant('until', date) }
    : { delay_ms: checkDuration('for', duration) }
}

/** What `run.pause` returns. */
export function pausedValue(): Paused {
  return PAUSED
}

// An empty marker: the call to `run.pause` records the pause, not this value.
// oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the symbol of `Paused` exists only as a type
const PAUSED = shareWithAllCopies('paused', () => Object.freeze({})) as Paused
