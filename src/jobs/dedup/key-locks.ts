import type { Runner } from '../../database/connections/executor.ts'
import { lockKeys } from './key-statements.ts'
import type { LockRow } from './key-statements.ts'
import { needsKeyLock } from './keyed-job.ts'
import type { KeyedJob } from './keyed-job.ts'

// The server has room for about 64 locks per connection, shared by all its sessions. A call that
// locked 20 000 keys would fail, and other sessions with it.
const MAX_KEY_LOCKS = 1_000

/**
 * Locks the keys with scope `live` or `record` until the transaction ends, so that other clients wait. A call
 * locks each of its keys, and shares a lock on the kind with other calls. With very many keys it
 * locks the whole kind instead.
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

/** Callers sort their jobs by key, so all calls lock in the same order and cannot deadlock. */
function locksOf(kind: string, keys: ReadonlySet<string>): readonly LockRow[] {
  const isShared = keys.size <= MAX_KEY_LOCKS
  const kindLock = { name: JSON.stringify([kind]), is_shared: isShared }
  if (!isShared) return [kindLock]
  const keyLocks = [...keys].map((key) => ({ name: JSON.stringify([kind, key]), is_shared: false }))
  return [kindLock, ...keyLocks]
}
