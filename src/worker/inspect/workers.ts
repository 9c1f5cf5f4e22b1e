import type { Clock } from '../../core/time/clock.ts'
import { dateFrom, instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import type { JobRow } from '../../jobs/inspect/inspect-statements.ts'
import type { JobSummary } from '../../jobs/inspect/list/list-options.ts'
import { summaryOf } from '../../jobs/inspect/records.ts'
import { WORKER_ALIVE_TTL_MS } from '../../jobs/inspect/known-workers.ts'
import { WORKER_ROW_TTL_MS } from '../maintenance/heartbeat.ts'
import { listWorkers } from './worker-statements.ts'
import type { WorkerRow } from './worker-statements.ts'
import type { StoredStall } from '../run/dispatch/stall-reports.ts'
import type { JobAtWork } from '../run/execution/active-run.ts'

/** Inspects the workers of all processes. Available as `mill.workers`. */
export interface Workers {
  /**
   * Lists the workers that have reported in the last day, each with its running jobs. Live workers
   * come first, sorted by name, followed by stopped and lost workers, most recently seen first. The
   * query takes a few milliseconds.
   *
   * A client that claims manually (`mill.claim`) does not report. It is listed while it holds jobs,
   * with `concurrency` 0 and no queues or kinds.
   *
   * @example
   * ```ts
   * for (const { id, isAlive, running } of await mill.workers.list()) {
   *   if (!isAlive && running.length > 0) console.warn(`${id} was lost with ${running.length} jobs`)
   * }
   * ```
   */
  list(): Promise<readonly WorkerRecord[]>
}

/** A worker and its current activity, as listed by `mill.workers.list`. */
export interface WorkerRecord {
  /** Host, process id and a random part. */
  readonly id: string
  readonly startedAt: Date
  /** When it last reported. It does so once a minute. */
  readonly seenAt: Date
  /**
   * False if it has stopped, or has not reported for two minutes. Its jobs then go to other workers
   * when their leases expire.
   */
  readonly isAlive: boolean
  /**
   * Set if it still counts as alive, but one of its leases has expired and it has not reported since.
   * Its process was probably killed, or its event loop is blocked.
   */
  readonly isUnresponsive?: true
  /** Set if it stopped cleanly. `seenAt` is then the time at which it stopped. */
  readonly isStopped?: true
  /** Set while it is paused by `worker.pause()`. `queues` is then empty. */
  readonly isPaused?: true
  /** The maximum number of jobs that it runs concurrently. */
  readonly concurrency: number
  /**
   * How many jobs it holds at this moment. There may be more than `concurrency`: a worker prefetches
   * short jobs, and a batch takes one slot.
   */
  readonly busy: number
  /** Its queues, as passed in its options. `*` means all queues. */
  readonly queues: readonly WorkerLimit[]
  /** The kinds that it handles. */
  readonly kinds: readonly WorkerLimit[]
  /** Its jobs, the oldest run first: at most 100 per worker, and 1 000 in total. */
  readonly running: readonly WorkerJob[]
  /**
   * The last time its event loop was blocked for a third of a lease or longer. Absent if that has
   * not happened.
   */
  readonly lastStall?: WorkerStall
}

/** A period during which a worker's event loop was blocked, or its process was suspended. */
export interface WorkerStall {
  /** When it ended. */
  readonly at: Date
  readonly durationMs: number
  /** Up to 20 of the jobs that were running. */
  readonly jobs: readonly JobAtWork[]
}

/** A queue or kind that a worker serves, with its concurrency limit in that worker. */
export interface WorkerLimit {
  readonly name: string
  /** The maximum number of concurrent jobs. Null if it has no limit of its own. */
  readonly limit: number | null
}

/** A running job, without input and carry. */
export type WorkerJob = Extract<JobSummary, { readonly state: 'running' }>

export interface WorkersOptions {
  readonly runner: () => Runner
  readonly clock: Clock
}

export function createWorkers({ runner, clock }: WorkersOptions): Workers {
  return {
    async list() {
      const now = clock.now()
      const rows = await runner().run(listWorkers, {
        seen_after: instantText(now - WORKER_ROW_TTL_MS),
        alive_after: instantText(now - WORKER_ALIVE_TTL_MS),
        now: instantText(now),
      })
      const ofWorker = Map.groupBy(rows, (row) => row.holder)
      return [...ofWorker.values()].flatMap(recordOf)
    },
  }
}

/** All rows of one worker. */
function recordOf(rows: readonly WorkerRow[]): readonly WorkerRecord[] {
  const [first] = rows
  if (first === undefined) return []
  return [
    {
      id: first.holder,
      startedAt: dateFrom(first.began_at),
      seenAt: dateFrom(first.seen_at),
      isAlive: first.is_alive,
      ...(first.is_alive && first.has_lapsed && { isUnresponsive: true }),
      ...(first.is_stopped && { isStopped: true }),
      ...(first.queues === '{}' && first.kinds !== '{}' && !first.is_stopped && { isPaused: true }),
      concurrency: first.concurrency,
      busy: first.busy,
      queues: limitsOf(first.queues),
      kinds: limitsOf(first.kinds),
      running: rows.filter(hasJob).map(summaryOf).filter(isRunning),
      ...(first.stall !== null && { lastStall: stallOf(first.stall) }),
    },
  ]
}

function stallOf(json: string): WorkerStall {
  const { at, durationMs, jobs }: StoredStall = JSON.parse(json)
  return { at: dateFrom(at), durationMs, jobs }
}

function hasJob(row: WorkerRow): row is WorkerRow & JobRow {
  return row.id !== null
}

function isRunning(job: JobSummary): job is WorkerJob {
  return job.state === 'running'
}

function limitsOf(text: string): readonly WorkerLimit[] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- as the worker reported it
  const limits = JSON.parse(text) as Readonly<Record<string, number | null>>
  return Object.entries(limits).map(([name, limit]) => ({ name, limit }))
}
