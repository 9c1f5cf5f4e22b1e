import { toArrayLiteral } from '../../core/array-literal.ts'
import { createBackgroundLoop } from '../../core/async/background-loop.ts'
import type { JobEvents } from '../../core/contracts/job-events.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Lane, Runner } from '../../database/connections/executor.ts'
import { bisectBatch } from '../../database/connections/bisect-batch.ts'
import type { FormerWorker } from '../../database/takeover.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { DEFAULT_POLICY, decodePolicy } from '../../jobs/define/policy.ts'
import { afterInterruption, afterLeaseExpiry } from '../settle/interruptions.ts'
import { afterUnstarted } from '../settle/outcome.ts'
import { ALONE, judgeLapse, lossesOf } from '../settle/expired-leases.ts'
import type { Losses } from '../settle/expired-leases.ts'
import { LEASE_GRACE_MS } from '../lease/lease-renewal.ts'
import { lapsedLeases, lostTogether, strayLeases } from '../lease/lease-statements.ts'
import type { ExpiredLeaseRow } from '../lease/lease-statements.ts'
import { positionText } from '../claim/plan/scan-positions.ts'
import type { TrackedRuns } from '../lease/tracked-runs.ts'
import { recoverRuns } from '../settle/settle-statements.ts'
import type { JobUpdateRow, SettledRow } from '../settle/settle-statements.ts'
import type { LostClaims } from '../claim/send/lost-claims.ts'
import { emitSettled } from '../settle/run-events.ts'
import type { Shared } from '../worker-context.ts'
import { isLockTimeout, isUnavailable } from '../../database/connections/with-retries.ts'
import { DatabaseError } from '../../errors.ts'

/**
 * Takes over the jobs of workers that died. Any worker does this, at its start and then on a timer: it
 * reads the leases that have expired, decides what becomes of each job, and moves it. The statement
 * checks again that the lease is still expired and has the same owner.
 *
 * Jobs that run in this worker are left alone. A lease of this worker without a run comes from a claim
 * whose response was lost, or from a run that could not be recorded. Neither is a failure. A run that was
 * given up counts as one.
 */
export interface Recovery {
  run(): Promise<void>
  /** One pass now. Returns when the next lease that it saw will expire, or null. */
  sweep(): Promise<number | null>
  /** Recovers only the jobs of `formerWorkers`, which is safe even if the clock is wrong. */
  sweepFormer(): Promise<void>
  /** Ends the sleep: there are shorter leases now, which must be checked more often. */
  wake(): void
  stop(): void
}

export interface RecoveryOptions extends Shared<'worker' | 'clock' | 'hintUntil'> {
  /** How far the clock may be ahead, in milliseconds. */
  readonly aheadMs: () => number
  readonly lane: Lane
  readonly tracked: Pick<TrackedRuns, 'has' | 'wasLeft'>
  readonly lostClaims: LostClaims
  /** Workers that are known to be dead. Their leases need not expire first. */
  readonly formerWorkers?: Set<FormerWorker> | undefined
  /**
   * The maximum interval, in milliseconds: shorter than the leases, so that none starts and expires
   * unseen.
   */
  readonly intervalMs: () => number
  /** Grows when the clock was found wrong. Then nothing is recovered for one renewal period. */
  readonly clockJumps: () => number
  readonly events?: JobEvents | undefined
  readonly onFailure: (error: unknown) => void
}

const BATCH_SIZE = 500
const FAILURE_DELAY_MS = 1_000
const NO_LOSSES: Losses = new Map()
const HOLD_OFF_PERIODS = 3
// Workers retry the outcomes that they have kept every second.
const KEPT_OUTCOMES_DELAY_MS = 5_000
// Every statement has ended by then, so no lease can appear that expired before it.
const MAX_COMMIT_DELAY_MS = 60_000

export function createRecovery(options: RecoveryOptions): Recovery {
  const { worker, clock, lane, tracked, lostClaims } = options
  const loop = createBackgroundLoop(clock, pass)
  let jumpsSeen = options.clockJumps()
  let holdsAgainAt = Number.NEGATIVE_INFINITY
  let mark = Number.NEGATIVE_INFINITY
  let wasUnavailable = false
  let resumesAt = Number.NEGATIVE_INFINITY

  /** One pass, and how long to wait after it. */
  async function pass(): Promise<number> {
    const intervalMs = options.intervalMs()
    const jumpsBefore = jumpsSeen
    try {
      const next = mustHoldOff() ? await sweepFormer().then(() => null) : await sweep(intervalMs)
      if (clock.elapsed() < resumesAt) return resumesAt - clock.elapsed()
      // A blocked event loop also counts as a jump, so an idle worker must not skip its whole, longer interval.
      if (next === null)
        return jumpsSeen === jumpsBefore ? intervalMs : Math.min(intervalMs, RECOVERY_INTERVAL_MS)
      return Math.max(0, Math.min(intervalMs, next + 1 - expiredBefore()))
    } catch (error) {
      wasUnavailable ||= error instanceof DatabaseError && isUnavailable(error)
      options.onFailure(error)
      return FAILURE_DELAY_MS
    }
  }

  /**
   * When the clock was wrong, the machine may have slept, and its other workers have not renewed their
   * leases yet. So recovery waits once. It does not wait again soon: a process whose handlers block it
   * for seconds finds its clock wrong all the time.
   */
  function mustHoldOff(): boolean {
    if (options.clockJumps() === jumpsSeen) return false
    jumpsSeen = options.clockJumps()
    // After a failover another server's clock counts, and it may be behind.
    mark = Number.NEGATIVE_INFINITY
    if (clock.elapsed() < holdsAgainAt) return false
    holdsAgainAt = clock.elapsed() + HOLD_OFF_PERIODS * options.intervalMs()
    return true
  }

  /** A lease that ended before this time has expired by the database's clock, too, even if this clock is wrong. */
  function expiredBefore(): number {
    return clock.now() - Math.ceil(options.aheadMs()) - LEASE_GRACE_MS
  }

  async function sweep(intervalMs: number): Promise<number | null> {
    if (options.formerWorkers !== undefined) await sweepFormer()
    for (;;) {
      const now = clock.now()
      const until = now + intervalMs
      const before = expiredBefore()
      const rows = await lane.run(lapsedLeases, {
        mark: positionText(mark),
        until: instantText(until),
        most: BATCH_SIZE,
      })
      // This very statement may have set the clock.
      if (mustHoldOff()) return null
      const expired = rows.filter((row) => row.lease_ends_at < before)
      const losses = await lossesWith(expired)
      const updates = expired.flatMap((row) => updateOf(row, losses))
      const moved = await recoverExpired(updates, instantText(before))
      if (rows.length === BATCH_SIZE && moved > 0 && !loop.isStopped) continue
      mark = nextMark(rows, before)
      return rows[expired.length]?.lease_ends_at ?? null
    }
  }

  async function sweepFormer(): Promise<void> {
    for (const former of options.formerWorkers ?? []) await recoverFormer(former)
  }

  async function recoverFormer(former: FormerWorker): Promise<void> {
    const rows = await lane.run(strayLeases, { worker: former.worker, instants: former.instants })
    const losses = await lossesWith(rows)
    const updates = rows.map((row) => updateOfFormer(row, former, losses))
    const moved = updates.length === 0 ? 0 : await recover(updates, 'infinity')
    if (moved === rows.length) options.formerWorkers?.delete(former)
  }

  /**
   * While the database cannot write, the leases of live workers expire too. Those workers must record their outcomes
   * first. So after an outage, recovery rolls back the first attempt that works, and then waits.
   */
  async function recoverExpired(updates: readonly JobUpdateRow[], before: string): Promise<number> {
    if (updates.length === 0) {
      wasUnavailable = false
      return 0
    }
    if (wasUnavailable) {
      await assertWritable(updates, before)
      wasUnavailable = false
      resumesAt = clock.elapsed() + KEPT_OUTCOMES_DELAY_MS
    }
    if (clock.elapsed() < resumesAt) return 0
    return recover(updates, before).catch((error: unknown) => {
      wasUnavailable ||= error instanceof DatabaseError && !isConflict(error)
      throw error
    })
  }

  function assertWritable(updates: readonly JobUpdateRow[], before: string): Promise<void> {
    const rollback = new Error('roll back')
    async function tryMove(runner: Runner, batch: readonly JobUpdateRow[]): Promise<void> {
      await move(runner, batch, before)
      throw rollback
    }
    return writeEach(updates, (batch) =>
      lane
        .transaction((runner) => tryMove(runner, batch))
        .catch((error: unknown) => {
          if (error !== rollback) throw error
        }),
    )
  }

  /** Skips the jobs that the database rejects. If that is all of them, they may not be the cause, and this rejects. */
  async function writeEach(
    all: readonly JobUpdateRow[],
    write: (batch: readonly JobUpdateRow[]) => Promise<void>,
  ): Promise<void> {
    let rejected = 0
    await bisectBatch(all, write, (_update, error) => {
      if ((rejected += 1) === all.length) throw error
      options.onFailure(error)
    })
  }

  function move(
    runner: Runner,
    updates: readonly JobUpdateRow[],
    before: string,
  ): Promise<readonly SettledRow[]> {
    return runner.run(recoverRuns, {
      fates: JSON.stringify(updates),
      recovered_by: worker,
      lapsed_before: before,
      hint_until: options.hintUntil(),
    })
  }

  async function recover(all: readonly JobUpdateRow[], before: string): Promise<number> {
    let moved = 0
    await writeEach(all, async (batch) => {
      const rows = await move(lane, batch, before)
      moved += rows.length
      const updates = new Map(batch.map((each) => [each.id, each]))
      emitSettled(
        options.events,
        rows.map((row) => {
          const update = updates.get(row.id)
          // A claim whose response was lost started no run.
          return { ...row, update, isLost: update?.outcome !== 'released' }
        }),
      )
    })
    return moved
  }

  /** The other jobs that the dead workers had: they decide which job is blamed for the crash. */
  async function lossesWith(expired: readonly ExpiredLeaseRow[]): Promise<Losses> {
    const lost = expired.filter(
      (row) => row.worker !== worker || tracked.wasLeft(row.job_id, row.run),
    )
    if (lost.length === 0) return NO_LOSSES
    const workers = toArrayLiteral([...new Set(lost.map((row) => row.worker))])
    return lossesOf(await lane.run(lostTogether, { workers }))
  }

  function updateOf(row: ExpiredLeaseRow, losses: Losses): readonly JobUpdateRow[] {
    const { job_id: id, run, failures } = row
    const lease = { id, run, worker: row.worker }
    const policy = decodePolicy(row.options)
    const job = { id, run, failures, policy, remarks: {} }
    const lapse = judgeLapse(row, policy.failures, losses)
    if (row.worker !== worker)
      return [{ ...lease, failures, ...afterLeaseExpiry(job, lapse, row.has_last_attempt) }]
    if (tracked.has(id, run) || lostClaims.isInFlight(row.started_at)) return []
    if (lostClaims.has(row)) return [{ ...lease, ...afterUnstarted(row) }]
    if (tracked.wasLeft(id, run)) {
      return [
        {
          ...lease,
          failures,
          ...afterLeaseExpiry(job, { ...ALONE, crashes: lapse.crashes }, row.has_last_attempt),
        },
      ]
    }
    return [{ ...lease, ...afterInterruption(job, 'its worker could not record an outcome') }]
  }

  return {
    run: loop.run,
    sweep: () => sweep(options.intervalMs()),
    sweepFormer,
    wake: loop.wake,
    stop: loop.stop,
  }
}

/** A stopped process releases its jobs, as a shutdown would have, unless a job or its step must not start again. */
function updateOfFormer(
  row: ExpiredLeaseRow,
  { worker, wasStopped, endedBy }: FormerWorker,
  losses: Losses,
): JobUpdateRow {
  const { job_id: id, run, failures } = row
  const policy = decodePolicy(row.options)
  const job = { id, run, failures, policy, remarks: {} }
  const lapse = judgeLapse({ ...row, endedBy }, policy.failures, losses)
  const update =
    wasStopped && policy.failures > 1 && !row.has_last_attempt
      ? afterInterruption(job, 'its process was stopped')
      : afterLeaseExpiry(job, lapse, row.has_last_attempt)
  return { id, run, worker, failures, ...update }
}

/** A lock timeout, deadlock or serialization failure, which says nothing about other statements. */
function isConflict(error: DatabaseError): boolean {
  return isLockTimeout(error) || error.sqlstate?.startsWith('40') === true
}

/** Where the next scan may start: the leases that end before it are all known. */
function nextMark(rows: readonly ExpiredLeaseRow[], before: number): number {
  return Math.min(before - MAX_COMMIT_DELAY_MS, rows[0]?.lease_ends_at ?? before)
}

/** How often to check for expired leases. */
export const RECOVERY_INTERVAL_MS = 10_000
const IDLE_RECOVERY_INTERVAL_MS = 30_000
const MIN_RECOVERY_INTERVAL_MS = 500

/**
 * Often enough that no lease starts and expires between two checks. A worker without runs checks
 * less often.
 */
export function recoveryInterval(
  { shortestLease: seen, size }: TrackedRuns,
  ofKinds: number,
): number {
  const shortest = Math.min(seen, ofKinds)
  if (shortest < RECOVERY_INTERVAL_MS) return Math.max(MIN_RECOVERY_INTERVAL_MS, shortest)
  return size === 0 ? Math.min(IDLE_RECOVERY_INTERVAL_MS, shortest) : RECOVERY_INTERVAL_MS
}

/** The shortest lease of these kinds: other workers may hold such leases although none was seen here yet. */
export function shortestLease(kinds: readonly JobKind[]): number {
  const leases = kinds.map((kind) => definitionOf(kind).settings.leaseMs ?? DEFAULT_POLICY.leaseMs)
  return Math.min(...leases)
}
