import type { Runner } from '../database/connections/executor.ts'
import { pruneLocks, pruneLockWaiters } from './lock-admin-statements.ts'

/**
 * Deletes locks that have been free for a day, and abandoned rows of waiters, at most `limit` of
 * each. Returns the greater of the two counts: if it is `limit`, there may be more to delete.
 *
 * A deleted lock loses its last token. The next one is still greater, because new tokens begin at
 * the clock's microseconds.
 */
export async function deleteOldLocks(runner: Runner, limit: number): Promise<number> {
  const [locks] = await runner.run(pruneLocks, { most: limit })
  const [waiters] = await runner.run(pruneLockWaiters, { most: limit })
  return Math.max(locks?.pruned ?? 0, waiters?.pruned ?? 0)
}
