import type { Clock } from '../../core/time/clock.ts'
import { dateFrom, instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import type { JobRow } from '../../jobs/inspect/inspect-statements.ts'
import type { JobSummary } from '../../jobs/inspect/list-options.ts'
import { summaryOf } from '../../jobs/inspect/records.ts'
import { WORKER_ALIVE_TTL_MS } from '../../jobs/stats/stats.ts'
import { WORKER_ROW_TTL_MS } from '../maintenance/heartbeat.ts'
import { listWorkers } from './worker-statements.ts'
import type { WorkerRow } from './worker-statements.ts'
import type { StoredStall } from '../maintenance/stall-reports.ts'
import type { JobAtWork } from '../run/active-run.ts'

/** Inspects workers, in whatever process they run: `mill.workers`. */
export interface Workers {
  /**
   * Lists the workers that reported within a day, each with the jobs that it runs: live workers by
   * name, then those that stopped or were lost, the last seen first. It takes a few milliseconds.
   *
   * A client that claims manually (`mill.claim`) does not report. It is listed while it has jobs,
   * with `concurrency` 0 and without queues and kinds.
   *
   * @example
   * for (const { id, isAlive, running } of await mill.workers.list()) {
   *   if (!isAlive && running.length > 0) alert(`${id} is gone, with ${running.length} jobs`)
   * }
   *
   */
  list(): Promise<readonly WorkerRecord[]>
}

/** A worker, and what it does. */
export interface WorkerRecord {
  /** Host, process id and a random part. */
  readonly id: string
  readonly startedAt: Date
  /** When it last reported. It does so once a minute. */
  readonly seenAt: Date
  /** False if it has stopped, or has not reported for two minutes. Its jobs then go to other workers when their leases end. */
  readonly isAlive: boolean
  /** Only if it has stopped cleanly. `seenAt` is then the time of its stop. */
  readonly isStopped?: true
  /** Only while it is paused by `worker.pause()`. It has no `queues` then. */
  readonly isPaused?: true
  /** How many jobs it runs at once. */
  readonly concurrency: number
  /**
   * How many jobs it holds at this moment. There may be more than `concurrency`: a worker prefetches
   * short jobs, and a batch takes one slot.
   */
  readonly busy: number
  /** Its queues as passed in its options; `*` is all. */
  readonly queues: readonly WorkerLimit[]
  readonly kinds: readonly WorkerLimit[]
  /** Its jobs, the oldest run first: at most 100 per worker, and 1 000 in total. */
  readonly running: readonly WorkerJob[]
  /** The last time its event loop was blocked for a third of a lease or longer. Absent: never. */
  readonly lastStall?: WorkerStall
}

/** A time in which the event loop of a worker was blocked, or its process suspended. */
export interface WorkerStall {
  /** When it ended. */
  readonly at: Date
  readonly durationMs: number
  /** Up to 20 of the jobs that were running. */
  readonly jobs: readonly JobAtWork[]
}

/** A queue or kind, and how many of its jobs the worker runs at once. Null: no limit of its own. */
export interface WorkerLimit {
  readonly name: string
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
      const ofWorker = new Map<string, WorkerRow[]>()
      for (const row of rows) {
        const others = ofWorker.get(row.holder)
        if (others === undefined) ofWorker.set(row.holder, [row])
        else others.push(row)
      }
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
