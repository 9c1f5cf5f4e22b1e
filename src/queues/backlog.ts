import { groupOf } from '../core/stored-queue.ts'
import { dateFrom } from '../core/time/instant-text.ts'
import type { ReachedLimit } from '../core/contracts/explain-reasons.ts'
import type { BacklogRow } from './backlog-statements.ts'

/** The result of `mill.queues.backlog`: how long the limits of a queue delay its due jobs. */
export interface QueueBacklog {
  /** The number of due jobs, without those of paused groups. */
  readonly due: number
  /** The binding limit: the one that delays the last of these jobs most. */
  readonly limit: ReachedLimit
  /**
   * An estimate of when that job starts, if workers keep up and no job is added. Null if it depends
   * on the run time, and no run of the queue has ended in the last hour or the limit counts jobs.
   */
  readonly drainsAt: Date | null
}

interface Delay {
  readonly limit: ReachedLimit
  /** Infinity: unknown. */
  readonly ms: number
}

/** The first row is the whole queue. Null if no limit delays a job. */
export function estimateBacklog(rows: readonly BacklogRow[], now: number): QueueBacklog | null {
  const [queue] = rows
  if (queue === undefined) return null
  const queueHold = holdOf(queue, now)
  const { limit, ms } = rows
    .map((row): Delay => {
      const hold = longer(queueHold, holdOf(row, now))
      const work = longer(rateDelay(row), concurrencyDelay(row))
      return { limit: longer(hold, work).limit, ms: hold.ms + work.ms }
    })
    .reduce(longer)
  if (ms === 0) return null
  return { due: queue.due, limit, drainsAt: ms === Infinity ? null : dateFrom(now + ms) }
}

function longer(first: Delay, second: Delay): Delay {
  return second.ms > first.ms ? second : first
}

function holdOf(row: BacklogRow, now: number): Delay {
  return delayOf('hold', row, (row.held_until ?? now) - now)
}

/** A job starts when the bucket has one token, so the cost of the last job does not count. */
function rateDelay(row: BacklogRow): Delay {
  const missing = (row.due - 1) * row.mean_cost + 1 - (row.tokens ?? 0)
  return delayOf('rate', row, row.tokens_per_ms === null ? 0 : missing / row.tokens_per_ms)
}

function concurrencyDelay(row: BacklogRow): Delay {
  const { due, running, concurrency, mean_run_ms: runMs } = row
  if (concurrency === null) return delayOf('concurrency', row, 0)
  // Without a run time, only full slots show that this limit binds.
  if (runMs === null) return delayOf('concurrency', row, running >= concurrency ? Infinity : 0)
  const rounds = Math.ceil((due + running) / concurrency) - 1
  return delayOf('concurrency', row, rounds * Math.max(1, runMs))
}

function delayOf(type: ReachedLimit['type'], { queue }: BacklogRow, ms: number): Delay {
  const group = groupOf(queue)
  return { limit: { type, ...(group !== undefined && { group }) }, ms: Math.max(0, Math.round(ms)) }
}
