import type { Runner } from '../../database/connections/executor.ts'
import { lockKeys } from './key-statements.ts'
import type { LockRow } from './key-statements.ts'
import { needsKeyLock } from './keyed-job.ts'
import type { KeyedJob } from './keyed-job.ts'

/**
 * Locks the keys with scope `live` or `record` until the transaction ends, so that other clients wait. The
 * SQL function `lock_keys` bounds the entries in the server's lock table (ADR 46).
 */
export async function lockDedupKeys(runner: Runner, jobs: readonly KeyedJob[]): Promise<void> {
  const keysByKind = new Map<string, Set<string>>()
  for (const { kind, keyed } of jobs.filter(needsKeyLock)) {
    const keys = keysByKind.get(kind)
    if (keys === undefined) keysByKind.set(kind, new Set([keyed.key]))
    else keys.add(keyed.key)
  }
  if (keysByKind.size === 0) return
  const locks = [...keysByKind].flatMap(([kind, keys]) => locksOf(kind, keys))
  await runner.run(lockKeys, { locks: JSON.stringify(locks) })
}

/**
 * Makes other transactions that cancel this key wait, so that they find the jobs that this one enqueues. It is not the
 * lock of an enqueue: with that, `cancel_job` would lock a running job's lease at once, and deadlock with its transaction.
 */
export async function lockKeyForCancel(
  runner: Runner,
  kinds: readonly string[],
  key: string,
): Promise<void> {
  const locks = kinds
    .toSorted()
    .flatMap((kind) => locksOf(kind, new Set([key])))
    .map((lock) => ({ ...lock, name: `cancel ${lock.name}` }))
  await runner.run(lockKeys, { locks: JSON.stringify(locks) })
}

/** Callers sort their jobs by key, so all calls lock in the same order and cannot deadlock. */
function locksOf(kind: string, keys: ReadonlySet<string>): readonly LockRow[] {
  // From this row, `lock_keys` derives the lock that tells whether a large transaction has keys of the kind.
  const kindLock = { name: JSON.stringify([kind]), is_shared: true }
  const keyLocks = [...keys].map((key) => ({ name: JSON.stringify([kind, key]), is_shared: false }))
  return [kindLock, ...keyLocks]
}
