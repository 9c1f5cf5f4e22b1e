import { checkBoolean } from '../../core/options.ts'
import { checkDuration } from '../../core/time/duration.ts'
import type { DurationInput } from '../../core/time/duration.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { JobKind, ParsedOf, ResultOf } from '../../jobs/define/kind.ts'
import { checkCount } from '../../jobs/define/limits.ts'
import type { Paused, Run } from '../run/handler/public-types.ts'

/**
 * One job of a batch. The workflow methods and `transaction` of its `run` are not supported, and
 * throw `InvalidOptionError`.
 */
export interface BatchJob<K extends JobKind = JobKind> {
  readonly input: ParsedOf<K>
  readonly run: Run<K>
}

/** The second argument of a batch handler: the context that the jobs of the batch share. */
export interface Batch {
  /** Aborts on shutdown, or when the `run.signal` of every job has aborted. */
  readonly signal: AbortSignal
  /** The group of its jobs, if they all have the same one, as they do with `perGroup`. */
  readonly group?: string
  /** The name of the fleet member that stores all of its jobs. Absent outside a fleet. */
  readonly member?: string
}

type JobOutcome<Result> = Result | Error | Paused

/**
 * The outcome of one job of a batch: its result, an `Error` that fails it, or the value of its
 * `run.pause`. It may also be a promise, or an entry from `Promise.allSettled`.
 */
export type BatchOutcome<Result> =
  | JobOutcome<Result>
  | PromiseLike<JobOutcome<Result>>
  | PromiseSettledResult<JobOutcome<Result>>

type BatchReturn<Result> =
  | readonly BatchOutcome<Result>[]
  | (undefined extends Result ? void : never)

/**
 * A function that runs a batch of jobs in one call. Returning nothing completes all of them, and
 * throwing fails all of them. To decide per job, return an array of outcomes in the order of
 * `jobs`.
 */
export type BatchHandler<K extends JobKind> = (
  jobs: readonly BatchJob<K>[],
  batch: Batch,
) => BatchReturn<ResultOf<K>> | Promise<BatchReturn<ResultOf<K>>>

/** Options that control how batches are formed. */
export interface Batching {
  /**
   * The maximum number of jobs per call: 1 to 1 000. After each failure, and each crash that
   * `retry.crashes` counts, a job runs in a batch of at most half the size. Its last attempt runs
   * alone, so one bad job cannot make the others dead.
   */
  size: number
  /**
   * How long the first job may wait for the batch to fill, at most one minute. Default: 0, so a
   * batch contains the jobs that are already due.
   */
  within?: DurationInput | undefined
  /** Whether all jobs of a batch must have the same queue and group. Default: `false`. */
  perGroup?: boolean | undefined
}

export interface BatchSettings {
  readonly size: number
  readonly withinMs: number
  readonly perGroup: boolean
  /** How many batches may run concurrently in a worker. Null: as many as it has slots. */
  readonly concurrency: number | null
}

export type AnyBatchHandler = (jobs: readonly BatchJob[], batch: Batch) => unknown

// From the global registry, so that handlers also work if the process has loaded this package twice.
export const JOIN_BATCH: unique symbol = Symbol.for('millrace.joinBatch')

/** The hidden method of a `run`. It resolves or rejects with the outcome of that job. */
export interface BatchMember {
  [JOIN_BATCH](handler: AnyBatchHandler, input: unknown): Promise<unknown>
}

const MAX_SIZE = 1_000
const MAX_WITHIN_MS = 60_000

/** Throws `InvalidOptionError`. */
export function checkBatching({
  size,
  within = 0,
  perGroup = false,
}: Batching): Omit<BatchSettings, 'concurrency'> {
  checkBoolean('perGroup', perGroup)
  return {
    size: checkCount('size', size, MAX_SIZE),
    withinMs: checkDuration('within', within, { zero: true, max: MAX_WITHIN_MS }),
    perGroup,
  }
}

/**
 * The maximum size of a batch with a job that has failed, or crashed, this often. It shrinks by half, or faster if that is
 * needed to reach 1 at the job's last attempt. Otherwise healthy jobs would die together with a bad one.
 */
export function sizeAfter(failures: number, size: number, failureLimit: number): number {
  if (failures === 0) return size
  const attemptsLeft = Math.max(0, failureLimit - 1 - failures)
  const inTime = attemptsLeft === 0 ? 1 : Math.round(size ** (attemptsLeft / (failureLimit - 1)))
  return Math.max(1, Math.min(Math.floor(size / 2 ** failures), inTime))
}

/** The handler of one job, which adds it to its batch. So leases, timeouts, middleware and spans stay per job. */
export function joiningHandler(
  handler: AnyBatchHandler,
): (input: unknown, run: Run & Partial<BatchMember>) => unknown {
  return (input, run) => {
    const outcome = run[JOIN_BATCH]?.(handler, input)
    if (outcome !== undefined) return outcome
    throw new InvalidOptionError(
      'handlers',
      run.kind,
      'this copy of Millrace is too old for handleMany(). Install one version only.',
    )
  }
}
