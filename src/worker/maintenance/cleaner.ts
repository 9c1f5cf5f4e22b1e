import { createBackgroundLoop } from '../../core/async/background-loop.ts'
import type { Clock } from '../../core/time/clock.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { memberNumberOf } from '../../core/time/timer-phase.ts'
import type { JobEvents } from '../../core/contracts/job-events.ts'
import type { Lane, Runner } from '../../database/connections/executor.ts'
import { bisectBatch } from '../../database/connections/bisect-batch.ts'
import { pruneLeftovers } from '../../jobs/workflow/child-statements.ts'
import { deleteOldLocks } from '../../locks/prune-locks.ts'
import { decodePolicy } from '../../jobs/define/policy.ts'
import { pruneThrottles } from '../../jobs/dedup/key-statements.ts'
import { expiredJobs, expireJobs, pruneJobs, trimJournal } from '../../jobs/retention-statements.ts'
import { keepFields } from '../settle/outcome.ts'
import { pruneDecisions } from '../../journal/decisions.ts'
import { addUpRollups, deleteOldRollups } from '../../jobs/events/old-rollups.ts'
import {
  pruneTimeSeries,
  sampleBacklog,
  sumTimeSteps,
} from '../../jobs/stats/time-series-statements.ts'
import { pruneLimits } from '../../queues/limit-statements.ts'
import type { CommitBarrier } from '../../database/citus/barrier.ts'
import { pollCleanup } from './precheck-statements.ts'
import type { CleanupRow } from './precheck-statements.ts'

/**
 * Expires jobs whose start deadline has passed, and deletes records, throttle windows, locks and
 * long journals when their time has come. It also sums the statistics and samples the backlog. Any worker
 * does this, in batches, so that no statement holds locks for long.
 */
export interface Cleaner {
  run(): Promise<void>
  /** One whole pass now. */
  sweep(): Promise<void>
  /** Resolves when the pass of the loop has ended, if there is one. */
  idle(): Promise<void>
  /** Only expires jobs. Returns how many there were. */
  expire(): Promise<number>
  /** The same for one batch. */
  expireBatch(): Promise<number>
  stop(): void
}

export interface CleanerOptions {
  readonly clock: Clock
  /** How far the clock may be ahead, in milliseconds. */
  readonly aheadMs: () => number
  readonly lane: Lane
  readonly events?: JobEvents | undefined
  readonly barrier?: CommitBarrier
  readonly intervalMs: number
  /** In a fleet, each pass first polls for its work, for the reason given in `prechecks.ts`. */
  readonly isMember?: boolean
  readonly onPolled?: (hasPendingJobs: boolean) => void
  /** Whether any queue is limited. */
  readonly hasLimits?: () => boolean
  /** Assigns offsets to events in streams without a reader. */
  readonly sequenceStreams?: ((isStopped: () => boolean) => Promise<void>) | undefined
  readonly onFailure: (error: unknown) => void
}

const MAX_BATCH_SIZE = 1_000
const MIN_BATCH_SIZE = 10
// A step of a time series has the rows of all queues and kinds, so a batch has few steps.
const ROWS_PER_STEP = 500

/** Cleans up at most `size` rows, and returns how many there were. */
type CleanupTask = (size: number) => Promise<number>

// Old records do no harm. When there were none, the next check is five passes later, so that an idle
// worker sends few statements. Throttle windows and locks are few: every tenth pass.
const RECORDS_PASS_INTERVAL = 5
const WINDOWS_PASS_INTERVAL = 10

const ALL_WORK: CleanupRow = {
  has_pending: true,
  may_have_due: true,
  has_expired: true,
  has_rollups: true,
  has_events: true,
}

export function createCleaner(options: CleanerOptions): Cleaner {
  const { clock, intervalMs } = options
  // The clock may be ahead, by days if the worker started during a jump of the server's. So every
  // statement gets a time that has certainly passed.
  const safeClock = { now: (): number => clock.now() - Math.ceil(options.aheadMs()) }
  const lane: Lane = {
    ...options.lane,
    run: (statement, params) =>
      options.lane.run(statement, { now: instantText(safeClock.now()), ...params }),
  }
  let passing = Promise.resolve()
  const loop = createBackgroundLoop(clock, async () => {
    passing = pass().catch(options.onFailure)
    await passing
    return intervalMs
  })
  const trim = createJournalTrim(lane)
  const prune = pruning((most) => lane.run(pruneJobs, { most }))
  const pruneSteps = pruning((size) => lane.run(pruneTimeSeries, { max_rows: size }))
  const pruneWindows = pruning((most) => lane.run(pruneThrottles, { most }))
  const forgetDecisions = pruning((most) => lane.run(pruneDecisions, { most }))
  const forgetLimits = pruning((most) => lane.run(pruneLimits, { most }))
  const pruneLocks: CleanupTask = (size) => deleteOldLocks(lane, size)
  const sumRollups: CleanupTask = (size) => addUpRollups(lane, safeClock, size)
  const pruneRollups: CleanupTask = (size) => deleteOldRollups(lane, safeClock, size)
  const pruneLeftovers: CleanupTask = createLeftoverPruning(lane)
  const pruneCommits: CleanupTask = async (size) => options.barrier?.prune(lane, size) ?? 0
  let passes = 0
  let hadRecords = false
  // Smaller batches where a statement took too long.
  const sizes = new Map<CleanupTask, number>()

  async function sweep(): Promise<void> {
    hadRecords = true
    await pass()
  }

  async function pass(): Promise<void> {
    const number = passes
    // The members of a fleet skip ahead, so that their longer passes fall into different minutes.
    passes += number === 0 ? 1 + (memberNumberOf(clock) % WINDOWS_PASS_INTERVAL) : 1
    const work = options.isMember === true ? await poll() : ALL_WORK
    if (work.has_expired) await runInBatches(expire)
    if (work.has_rollups) await runInBatches(sumRollups)
    if (work.may_have_due) await runInBatches(sample)
    await runInBatches(pruneCommits)
    if (number % WINDOWS_PASS_INTERVAL === 0) {
      await runInBatches(pruneWindows)
      await runInBatches(pruneLocks)
      await runInBatches(forgetDecisions)
      if (options.hasLimits?.() === true) await runInBatches(forgetLimits)
      await runInBatches(pruneLeftovers)
      await runInBatches(sumSteps)
      await runInBatches(pruneSteps)
    }
    if (hadRecords || number % RECORDS_PASS_INTERVAL === 0) hadRecords = await removeRecords()
    // Pruning may have taken long, so that the poll is out of date.
    if ((work.has_events || hadRecords) && !loop.isStopped)
      await options.sequenceStreams?.(() => loop.isStopped).catch(options.onFailure)
  }

  /** The poll uses several tables. If one of them fails, the tasks of the others must still run. */
  async function poll(): Promise<CleanupRow> {
    const rows = await lane.run(pollCleanup, {}).catch(options.onFailure)
    const work = rows?.[0] ?? ALL_WORK
    options.onPolled?.(work.has_pending)
    return work
  }

  async function removeRecords(): Promise<boolean> {
    const pruned = await runInBatches(prune)
    const trimmed = await runInBatches(trim)
    const forgotten = await runInBatches(pruneRollups)
    return pruned + trimmed + forgotten > 0
  }

  /**
   * Repeats a task until a batch is not full; returns how many rows there were. A failure does not
   * stop the other tasks.
   */
  async function runInBatches(task: CleanupTask): Promise<number> {
    let total = 0
    while (!loop.isStopped) {
      const size = sizes.get(task) ?? MAX_BATCH_SIZE
      try {
        const done = await task(size)
        sizes.set(task, Math.min(MAX_BATCH_SIZE, size * 2))
        total += done
        if (done < size) break
      } catch (error) {
        sizes.set(task, Math.max(MIN_BATCH_SIZE, Math.floor(size / 4)))
        options.onFailure(error)
        // At least one row is left, so the next pass tries again.
        return total + 1
      }
    }
    return total
  }

  async function expire(size: number): Promise<number> {
    const now = instantText(safeClock.now())
    const expired = await lane.run(expiredJobs, { most: size, now })
    if (expired.length === 0) return 0
    const jobs = expired.map(({ job_id, options: stamped }) => ({
      id: job_id,
      ...keepFields(decodePolicy(stamped).keep.dead),
    }))
    let ended = 0
    await bisectBatch(
      jobs,
      async (batch) => {
        const rows = await lane.run(expireJobs, { jobs: JSON.stringify(batch), now })
        ended += rows.length
        for (const { job_id: id, ...job } of rows) options.events?.emit('dead', { id, ...job })
      },
      (_job, error) => options.onFailure(error),
    )
    // Jobs that another session has locked are left for the next pass.
    return ended > 0 ? expired.length : 0
  }

  /** There is one sample in a pass, so this is never a full batch. */
  async function sample(): Promise<number> {
    await lane.run(sampleBacklog, { now: instantText(safeClock.now()) })
    return 0
  }

  async function sumSteps(size: number): Promise<number> {
    const [row] = await lane.run(sumTimeSteps, { max_steps: Math.ceil(size / ROWS_PER_STEP) })
    return (row?.summed ?? 0) * ROWS_PER_STEP
  }

  return {
    run: loop.run,
    sweep,
    idle: () => passing,
    expire: () => runInBatches(expire),
    expireBatch: () => expire(MAX_BATCH_SIZE),
    stop: loop.stop,
  }
}

function pruning(run: (size: number) => Promise<readonly { pruned: number }[]>): CleanupTask {
  return async (size) => (await run(size))[0]?.pruned ?? 0
}

const LEFTOVER_BATCH_SIZE = 10_000

/**
 * Deletes logs and rows of workflows whose jobs have no record. Each call checks the next rows, and returns
 * for how many jobs it deleted any.
 */
export function createLeftoverPruning(runner: Runner): () => Promise<number> {
  let after = ''
  return async () => {
    const [row] = await runner.run(pruneLeftovers, { after, most: LEFTOVER_BATCH_SIZE })
    after = row?.last ?? ''
    return row?.pruned ?? 0
  }
}

const MAX_JOURNAL_ENTRIES = 1_000
// The first pass starts as far back as one batch reaches.
const INITIAL_CURSOR = '0'

/**
 * Keeps the newest 1 000 journal entries of each job that has not ended: the journal of a job that
 * pauses every second would grow forever. Each pass checks the entries written since the last one.
 */
export function createJournalTrim(lane: Lane): CleanupTask {
  let after = INITIAL_CURSOR
  return async (limit) => {
    const [row] = await lane.run(trimJournal, { after, keep: MAX_JOURNAL_ENTRIES, most: limit })
    // After a full batch there may be more to delete among the same entries.
    if (row !== undefined && row.trimmed < limit) after = row.top
    return row?.trimmed ?? 0
  }
}
