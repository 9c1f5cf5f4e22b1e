import { instantText } from '../../core/time/instant-text.ts'
import { createId } from '../../core/id.ts'
import type { Warn } from '../../core/warn.ts'
import type { Executor, Lane, Runner } from '../../database/connections/executor.ts'
import { withLockTimeout } from '../../database/connections/lock-timeout.ts'
import { writeSeparately } from '../../jobs/dedup/separate-job.ts'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import type { EnqueueResult } from '../../jobs/job.ts'
import { firedJob } from './fired-job.ts'
import type { KnownKinds } from './fired-job.ts'
import { beginFire, fireSchedules, markFires } from './fire-statements.ts'
import type { BeginFireRow, FiredRow, FireRow, MarkRow } from './fire-statements.ts'
import { planFire } from './plan-fire.ts'
import { timingOf } from '../record.ts'
import type { ScheduleRow } from '../statements.ts'

/**
 * Fires schedules: enqueues their jobs and sets the next time, in one commit. Several workers may
 * try at once. The write checks that the row has not changed since it was read, so only the first
 * one has an effect.
 *
 * A row in `schedules` contains everything needed to create the job, so any worker can fire it, unless the kind has a
 * `merge` function.
 */
export interface FireContext {
  readonly executor: Executor
  readonly hintUntil: () => string
  /** Enqueues a job with a dedup key in a transaction. */
  readonly write: (runner: Runner, job: NewJob) => Promise<EnqueueResult>
  /** The kinds that this process knows, for their merge functions. */
  readonly kinds: KnownKinds
  /** Default: the client warns. */
  readonly warnOnce?: Warn
  /**
   * Called when a merge function threw, or another group has the key; the job is then enqueued without a merge. Without this
   * callback, the caller gets the error.
   */
  readonly onMergeError?: ((error: unknown) => void) | undefined
  /** Called after the commit, so only one worker reports each time. */
  readonly onSkipped?: (time: SkippedTime) => void
}

/** A time that `catchUp: 'skip'` has dropped. */
export interface SkippedTime {
  readonly schedule: string
  readonly kind: string
  readonly at: number
}

/** The current time, minus the possible error of the clock, so that nothing fires early. */
export function certainNow({ clock, aheadMs }: Pick<Executor, 'clock' | 'aheadMs'>): number {
  return clock.now() - Math.ceil(aheadMs())
}

/** Plans the fire of a schedule that is due. */
export function dueFire(row: ScheduleRow, now: number): FireRow {
  const nextFireAt = row.next_fire_at ?? now
  const { catch_up: catchUp, skips_overlap: skipsOverlap } = row
  const { boundaries, next, skipped } = planFire(
    { timing: timingOf(row), nextFireAt, endAt: row.end_at, catchUp, skipsOverlap },
    now,
  )
  return {
    schedule: row.schedule,
    revision: row.revision,
    expected: instantText(nextFireAt),
    next: next === null ? null : instantText(next),
    is_manual: false,
    skipped,
    asks: boundaries.map((at) => ({ id: createId(now), boundary: instantText(at) })),
  }
}

/** Fires schedules without a dedup key, in one statement. Returns those that were fired. */
export async function firePlain(
  fires: readonly FireRow[],
  lane: Lane,
  { executor, hintUntil, onSkipped }: FireContext,
): Promise<readonly FiredRow[]> {
  const rows = await lane.run(fireSchedules, {
    fires: JSON.stringify(fires),
    hint_until: hintUntil(),
  })
  for (const { id, kind, queue } of rows) {
    if (id !== null) executor.events.emit('created', { id, kind, queue })
  }
  reportSkipped(fires, rows, onSkipped)
  return rows
}

function reportSkipped(
  fires: readonly FireRow[],
  moved: readonly Pick<FiredRow, 'schedule' | 'kind'>[],
  onSkipped: FireContext['onSkipped'],
): void {
  for (const { schedule, skipped } of fires) {
    if (skipped === undefined) continue
    const row = moved.find((each) => each.schedule === schedule)
    if (row !== undefined) onSkipped?.({ schedule, kind: row.kind, at: skipped })
  }
}

/** Moves schedules with dedup keys to their next times, and calls `enqueue` in the same transaction. */
async function withKeyedFires<T>(
  fires: readonly FireRow[],
  { executor, onSkipped }: FireContext,
  enqueue: (rows: readonly BeginFireRow[], runner: Runner) => Promise<T>,
): Promise<T> {
  const { rows, result } = await withLockTimeout(executor.lane('fire keyed'), async (runner) => {
    const rows = await runner.run(beginFire, { fires: JSON.stringify(fires) })
    return { rows, result: await enqueue(rows, runner) }
  })
  reportSkipped(fires, rows, onSkipped)
  return result
}

/**
 * Fires a schedule with a dedup key, in a transaction. Each of its jobs may be merged with another,
 * as with `enqueue`. Returns the results, or undefined if another worker is firing the schedule.
 */
export function fireKeyed(
  fire: FireRow,
  context: FireContext,
): Promise<readonly EnqueueResult[] | undefined> {
  return withKeyedFires([fire], context, async (rows, runner) => {
    if (rows.length === 0) return undefined
    const jobs = jobsOf(rows)
    const results: EnqueueResult[] = []
    for (const row of jobs) results.push(await writeJob(row, runner, context))
    const { is_manual, by = null, why = null } = fire
    // Otherwise each repeat would add an entry to the audit log.
    const isUnrecorded = fire.mayBeRepeat === true && results[0]?.outcome === 'kept'
    if (jobs.length > 0 && !isUnrecorded)
      await runner.run(markFires, { marks: marksOf(jobs, results), is_manual, by, why })
    return results
  })
}

export interface BatchFireContext extends FireContext {
  /** Enqueues many jobs in a transaction, all or none. */
  readonly writeMany: (runner: Runner, jobs: readonly NewJob[]) => Promise<readonly EnqueueResult[]>
}

/**
 * Fires several schedules with dedup keys in one transaction, and returns how many. The others are being fired
 * by another worker. Rejects if any of them fails.
 */
export function fireKeyedBatch(
  fires: readonly FireRow[],
  context: BatchFireContext,
): Promise<number> {
  return withKeyedFires(fires, context, async (rows, runner) => {
    const jobs = jobsOf(rows)
    if (jobs.length > 0) {
      const results = await context.writeMany(
        runner,
        await Promise.all(jobs.map((row) => firedJob(row, context))),
      )
      await runner.run(markFires, {
        marks: marksOf(jobs, results),
        is_manual: false,
        by: null,
        why: null,
      })
    }
    return new Set(rows.map(({ schedule }) => schedule)).size
  })
}

function jobsOf(rows: readonly BeginFireRow[]): readonly FiredJobRow[] {
  return rows.filter(hasJob).toSorted((a, b) => a.boundary - b.boundary)
}

function marksOf(jobs: readonly FiredJobRow[], results: readonly EnqueueResult[]): string {
  const marks = jobs.map(({ schedule, boundary, id }, index): MarkRow => ({
    schedule,
    boundary: instantText(boundary),
    asked: id,
    job_id: results[index]?.id ?? id,
  }))
  return JSON.stringify(marks)
}

async function writeJob(
  row: FiredJobRow,
  runner: Runner,
  context: FireContext,
): Promise<EnqueueResult> {
  const { write, onMergeError } = context
  const job = await firedJob(row, context)
  return write(runner, job).catch(async (error: unknown) => {
    if (onMergeError === undefined) throw error
    const result = await writeSeparately(
      { job, error },
      (each) => write(runner, each),
      context.executor.clock.now(),
    )
    onMergeError(error)
    return result
  })
}

type FiredJobRow = BeginFireRow & { readonly id: string; readonly boundary: number }

function hasJob(row: BeginFireRow): row is FiredJobRow {
  return row.id !== null && row.boundary !== null
}
