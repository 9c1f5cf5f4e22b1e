import { sumCounts } from '../../core/counts.ts'
import type { Count } from '../../core/counts.ts'
import { checkOptions } from '../../core/options.ts'
import { dateFrom, instantText } from '../../core/time/instant-text.ts'
import { dateOrNull } from '../inspect/records.ts'
import { findHiddenKinds } from './hidden-kinds.ts'
import type { HiddenKindRow } from './hidden-kinds.ts'
import { jobStats, queueStats } from './stats-statements.ts'
import type { StatsRow } from './stats-statements.ts'
import { namesOrNull, warnAboutFilter } from '../inspect/list/filter.ts'
import type { BulkContext } from '../change/bulk.ts'
import { WORKER_ALIVE_TTL_MS } from '../inspect/known-workers.ts'

export type { Count }

/**
 * The job counts of one queue and kind. A pending job counts once: as `due`, `scheduled`,
 * `retrying`, `paused` or `suspended`.
 */
export interface QueueStats {
  readonly queue: string
  readonly kind: string
  /** Jobs that workers may claim now, unless the queue is paused. */
  readonly due: Count
  /** Jobs that were enqueued for a later time. */
  readonly scheduled: Count
  /** Jobs that are due later, after a failure or a worker crash. */
  readonly retrying: Count
  /** Jobs that are due later because their handler called `run.pause`. */
  readonly paused: Count
  /** Workflows that sleep, or wait for a signal or a child. */
  readonly suspended: Count
  readonly running: number
  /** Dead jobs whose records are still kept. */
  readonly dead: Count
  /**
   * When the oldest due job became due. Null if there is none. Paused and held groups do not count.
   */
  readonly oldestDueAt: Date | null
  /**
   * When the next of the `retrying` jobs is due; null when there is none. One that was not counted may be
   * due earlier.
   */
  readonly nextRetryAt: Date | null
  /** Like `nextRetryAt`, for the `scheduled` jobs. */
  readonly nextScheduledAt: Date | null
  /**
   * The completed runs, failed runs and enqueued jobs of the last minute. Up to ten seconds old.
   */
  readonly perMinute: {
    readonly completed: number
    readonly failed: number
    readonly enqueued: number
  }
}

/** The result of `mill.jobs.stats`: job and worker counts, all from one snapshot. */
export interface Stats {
  readonly at: Date
  readonly total: Omit<QueueStats, 'queue' | 'kind'>
  /** The counts of each queue and kind, sorted by both. Those without jobs are omitted. */
  readonly queues: readonly QueueStats[]
  /** Workers that reported within the last two minutes. `busy` counts the jobs that they hold now, and never exceeds `slots`. */
  readonly workers: {
    readonly alive: number
    readonly slots: number
    readonly busy: number
  }
}

const THROUGHPUT_WINDOW_MS = 60_000

/** Options for `mill.jobs.stats`. */
export interface StatsOptions {
  /** Counts only these queues. `workers` still covers all workers. Default: all queues. */
  queue?: string | readonly string[] | undefined
}

export async function readStats(
  options: StatsOptions,
  { runner, clock, warn }: Pick<BulkContext, 'runner' | 'clock' | 'warn'>,
): Promise<Stats> {
  checkOptions('stats()', options, ['queue'])
  const names = namesOrNull('queue', options.queue)
  warnAboutFilter(options, warn)
  const now = clock.now()
  const params = {
    rolled_after: instantText(now - THROUGHPUT_WINDOW_MS),
    alive_after: instantText(now - WORKER_ALIVE_TTL_MS),
    now: instantText(now),
  }
  const rows = await (names === null
    ? runner().run(jobStats, params)
    : runner().run(queueStats, { ...params, queues: names }))
  const capped = rows.filter((row) => row.has_more_due && row.due > 0)
  const hidden = await findHiddenKinds(runner(), capped, params.alive_after)
  const queues = hidden.reduce(withHiddenKind, rows).flatMap(toQueueStats)
  const [{ alive, slots, busy } = { alive: 0, slots: 0, busy: 0 }] = rows
  return { at: dateFrom(now), total: totalOf(queues), queues, workers: { alive, slots, busy } }
}

const NO_JOBS = {
  scheduled: 0,
  retrying: 0,
  paused: 0,
  suspended: 0,
  running: 0,
  dead: 0,
  next_retry_at: null,
  next_scheduled_at: null,
  enqueued: 0,
  completed: 0,
  failed: 0,
}

function withHiddenKind(rows: readonly StatsRow[], hidden: HiddenKindRow): readonly StatsRow[] {
  const ofQueue = rows.filter(({ queue }) => queue === hidden.queue)
  const own = ofQueue.find(({ kind }) => kind === hidden.kind)
  if (own !== undefined) return rows.with(rows.indexOf(own), { ...own, ...hidden })
  const [first] = ofQueue
  if (first === undefined) return rows
  const before = ofQueue.filter(({ kind }) => (kind ?? '') < hidden.kind).length
  return rows.toSpliced(rows.indexOf(first) + before, 0, { ...first, ...NO_JOBS, ...hidden })
}

function toQueueStats(row: StatsRow): readonly QueueStats[] {
  const { queue, kind, running, completed, failed, enqueued } = row
  if (queue === null || kind === null) return []
  const later = (value: number): Count => ({ value, exact: !row.has_more_waiting })
  return [
    {
      queue,
      kind,
      due: { value: row.due, exact: !row.has_more_due },
      scheduled: later(row.scheduled),
      retrying: later(row.retrying),
      paused: later(row.paused),
      suspended: later(row.suspended),
      running,
      dead: { value: row.dead, exact: !row.has_more_dead },
      oldestDueAt: dateOrNull(row.oldest_due_at),
      nextRetryAt: dateOrNull(row.next_retry_at),
      nextScheduledAt: dateOrNull(row.next_scheduled_at),
      perMinute: { completed, failed, enqueued },
    },
  ]
}

function totalOf(queues: readonly QueueStats[]): Stats['total'] {
  const sum = (of: (each: QueueStats) => number): number =>
    queues.reduce((total, each) => total + of(each), 0)
  const count = (of: (each: QueueStats) => Count): Count => sumCounts(queues.map(of))
  return {
    due: count(({ due }) => due),
    scheduled: count(({ scheduled }) => scheduled),
    retrying: count(({ retrying }) => retrying),
    paused: count(({ paused }) => paused),
    suspended: count(({ suspended }) => suspended),
    running: sum(({ running }) => running),
    dead: count(({ dead }) => dead),
    oldestDueAt: earliest(queues.map(({ oldestDueAt }) => oldestDueAt)),
    nextRetryAt: earliest(queues.map(({ nextRetryAt }) => nextRetryAt)),
    nextScheduledAt: earliest(queues.map(({ nextScheduledAt }) => nextScheduledAt)),
    perMinute: {
      completed: sum(({ perMinute }) => perMinute.completed),
      failed: sum(({ perMinute }) => perMinute.failed),
      enqueued: sum(({ perMinute }) => perMinute.enqueued),
    },
  }
}

function earliest(dates: readonly (Date | null)[]): Date | null {
  const instants = dates.flatMap((date) => date?.getTime() ?? [])
  return instants.length === 0 ? null : dateFrom(Math.min(...instants))
}
