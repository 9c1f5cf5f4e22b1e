import { createMaintenanceHintUntil } from '../../database/notifier/hint.ts'
import { formerWorkersOf } from '../../database/takeover.ts'
import { RELEASE_BATCH_SIZE, releaseReruns } from '../../jobs/dedup/rerun-statements.ts'
import { createCleaner } from '../maintenance/cleaner.ts'
import type { LostClaims } from '../claim/send/lost-claims.ts'
import { createRecovery, RECOVERY_INTERVAL_MS } from '../maintenance/recovery.ts'
import type { Recovery } from '../maintenance/recovery.ts'
import type { Warnings } from '../warnings.ts'
import type { Shared } from '../worker-context.ts'

/**
 * The maintenance without which a job would never end in an application that has no worker: it recovers expired leases,
 * expires jobs, and makes reruns due. It has no timers, because the process may not run between two claims.
 */
export interface HandleMaintenance {
  /** To be called before each claim, one call at a time. Runs the tasks that are due, and never rejects. */
  catchUp(): Promise<void>
}

export interface HandleMaintenanceOptions extends Shared<'worker' | 'executor'> {
  readonly lostClaims: LostClaims
  readonly clockJumps: () => number
  /** Whether a handle is writing the outcome of this job. */
  readonly isSettling: (id: string) => boolean
  readonly warn: Warnings
}

const SHORT_INTERVAL_MS = 1_000
const LONG_INTERVAL_MS = 10_000

export function createHandleMaintenance(options: HandleMaintenanceOptions): HandleMaintenance {
  const { executor, clockJumps } = options
  const { clock, events, aheadMs } = executor
  const hintUntil = createMaintenanceHintUntil(clock)
  // The maintenance lane would need another connection, and a worker's cleanup may occupy it for long.
  const lane = executor.lane('claim')
  const onFailure = options.warn('maintenance failed')
  const shared = { clock, events, aheadMs, lane, onFailure }
  const cleaner = createCleaner({ ...shared, intervalMs: 0 })
  // Each returns the time until its next run.
  const tasks = [recover, expire, release].map((run) => ({ run, ranAt: 0, delayMs: 0 }))
  let recovery: Recovery | undefined
  let jumpsSeen = clockJumps()
  let hasHeldOff = false

  async function recover(): Promise<number> {
    const hasJumped = clockJumps() !== jumpsSeen
    jumpsSeen = clockJumps()
    if (hasJumped) recovery = undefined
    // If the machine has slept, its workers need time to renew their leases. A process that is suspended between all of
    // its claims must still recover, so it never waits twice in a row.
    hasHeldOff = hasJumped && !hasHeldOff
    recovery ??= createRecovery({
      ...options,
      ...shared,
      hintUntil,
      // A handle of this client whose lease has expired counts as a crash, like any other.
      tracked: { has: options.isSettling, wasLeft: () => true },
      formerWorkers: formerWorkersOf(executor),
      intervalMs: () => 0,
    })
    if (hasHeldOff) return recovery.sweepFormer().then(() => RECOVERY_INTERVAL_MS)
    await recovery.sweep()
    return SHORT_INTERVAL_MS
  }

  /** One batch for each claim, so that no caller waits for a whole backlog. */
  async function expire(): Promise<number> {
    return (await cleaner.expireBatch()) > 0 ? 0 : LONG_INTERVAL_MS
  }

  async function release(): Promise<number> {
    const [row] = await lane.run(releaseReruns, { hint_until: hintUntil() })
    if ((row?.released ?? 0) >= RELEASE_BATCH_SIZE) return 0
    return row?.waiting === true ? SHORT_INTERVAL_MS : LONG_INTERVAL_MS
  }

  function failed(error: unknown): number {
    onFailure(error)
    return SHORT_INTERVAL_MS
  }

  return {
    async catchUp() {
      for (const task of tasks) {
        // Not `elapsed`, which may stand still while the process is suspended. The clock may also be set back.
        if (Math.abs(clock.now() - task.ranAt) < task.delayMs) continue
        task.delayMs = await task.run().catch(failed)
        task.ranAt = clock.now()
      }
    },
  }
}
