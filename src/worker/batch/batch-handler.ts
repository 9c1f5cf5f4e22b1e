import { checkDuration } from '../../core/time/duration.ts'
import type { Duration } from '../../core/time/duration.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { JobKind, ParsedOf, ResultOf } from '../../jobs/define/kind.ts'
import { checkCount } from '../../jobs/define/limits.ts'
import type { Paused, Run } from '../run/run.ts'

/** One job of a batch. Its `run` has no workflow methods and no `transaction`: they throw `InvalidOptionError`. */
export interface BatchJob<K extends JobKind = JobKind> {
  readonly input: ParsedOf<K>
  readonly run: Run<K>
}

/** What the jobs of a batch share. */
export interface Batch {
  /** Aborts at a shutdown, or when the `run.signal` of every job has aborted. */
  readonly signal: AbortSignal
  /** The group of its jobs, if they all have the same one, as with `perGroup`. */
  readonly group?: string
}

type JobOutcome<Result> = Result | Error | Paused

/**
 * The outcome of one job: its result, an `Error` that fails it, or what its `run.pause` returned. It may also be a
 * promise, or an entry from `Promise.allSettled`.
 */
export type BatchOutcome<Result> =
  | JobOutcome<Result>
  | PromiseLike<JobOutcome<Result>>
  | PromiseSettledResult<JobOutcome<Result>>

type BatchReturn<Result> =
  | readonly BatchOutcome<Result>[]
  | (undefined extends Result ? void : never)

/**
 * Runs many jobs in one call. Returning nothing completes all of them, and throwing fails all. To decide for each job,
 * return an array with one outcome for each, in their order.
 */
export type BatchHandler<K extends JobKind> = (
  jobs: readonly BatchJob<K>[],
  batch: Batch,
) => BatchReturn<ResultOf<K>> | Promise<BatchReturn<ResultOf<K>>>

/** How batches are formed. */
export interface Batching {
  /**
   * The maximum number of jobs in a call: 1 to 1 000. After each failure a job is in a batch of at most half
   * the size, and alone at its last attempt. So a bad job does not end the others.
   */
  size: number
  /** How long the first job may wait for more, at most a minute. Default 0: a batch has the jobs that are due. */
  within?: Duration | undefined
  /** All jobs of a batch have the same queue and group. Default false. */
  perGroup?: boolean | undefined
}

export interface BatchSettings {
  readonly size: number
  readonly withinMs: number
  readonly perGroup: boolean
  /** How many batches may run at once in a worker. Null: as many as it has slots. */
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
  if (typeof perGroup !== 'boolean')
    throw new InvalidOptionError('perGroup', perGroup, 'pass true or false.')
  return {
    size: checkCount('size', size, MAX_SIZE),
    withinMs: checkDuration('within', within, { zero: true, max: MAX_WITHIN_MS }),
    perGroup,
  }
}

/**
 * The maximum size of a batch with a job that has failed this often. It shrinks by half, or faster if that is needed to
 * reach 1 at the job's last attempt. Otherwise healthy jobs would die together with a bad one.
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
