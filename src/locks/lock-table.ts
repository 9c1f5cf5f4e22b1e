import { processName } from '../core/process-name.ts'
import { toPlainArrayLiteral } from '../core/array-literal.ts'
import { instantText } from '../core/time/instant-text.ts'
import type { Executor, Lane } from '../database/connections/executor.ts'
import type { RecentClockJump } from './recent-clock-jump.ts'
import type { RenewableLock } from './lock-renewal.ts'
import { markOutlivedLock } from './lock-admin-statements.ts'
import { leaveLock, releaseLocks, takeLock } from './lock-statements.ts'
import type { TakeRow } from './lock-statements.ts'

/**
 * The statements on the tables `locks` and `lock_waiters`. Each may be sent again after a lost
 * response. They have a connection of their own, so that a lock never waits for a batch of jobs.
 */
export interface LockTable {
  /**
   * Tries to take the lock once. `waiting` are the waiters of this client whose rows it inserts or
   * refreshes.
   */
  take(request: TakeRequest, waiting: readonly string[]): Promise<TakeRow>
  /** Releases the locks and returns the holders that still had theirs. */
  release(locks: readonly Pick<RenewableLock, 'name' | 'holder'>[]): Promise<ReadonlySet<string>>
  /** Records that the lock has outlived a run of this job. */
  markOutlived(lock: Pick<RenewableLock, 'name' | 'holder'>, job: string): Promise<unknown>
  /** Removes these waiters from the queue. */
  leave(name: string, holders: readonly string[]): Promise<unknown>
}

export interface TakeRequest {
  readonly name: string
  readonly holder: string
  readonly ttlMs: number
}

export interface LockTableOptions {
  readonly executor: Executor
  readonly recentClockJump: RecentClockJump
  readonly announce: boolean
}

export function createLockTable({
  executor,
  recentClockJump,
  announce,
}: LockTableOptions): LockTable {
  const { clock, aheadMs } = executor
  const lane = (): Lane => executor.lane('lock')
  const owner = processName()
  return {
    async take({ name, holder, ttlMs }, waiting) {
      const connection = lane()
      // Sets the clock first, because the parameters below are computed from it.
      await connection.ready()
      const [row] = await connection.run(takeLock, {
        name,
        holder,
        owner,
        ttl_ms: ttlMs,
        lapsed_before: instantText(clock.now() - Math.ceil(aheadMs())),
        doubted_at: recentClockJump.last(),
        waiting: toPlainArrayLiteral(waiting),
      })
      return row ?? { token: null, expires_at: null, held_until: null, ahead: 0 }
    },
    async release(locks) {
      const items = locks.map(({ name, holder }) => ({ name, holder, ttl_ms: 0 }))
      const rows = await lane().run(releaseLocks, { locks: JSON.stringify(items), announce })
      return new Set(rows.map(({ holder }) => holder))
    },
    markOutlived: ({ name, holder }, job) =>
      lane().run(markOutlivedLock, { name, holder, owner, job }),
    leave: (name, holders) =>
      lane().run(leaveLock, { name, holders: toPlainArrayLiteral(holders) }),
  }
}
