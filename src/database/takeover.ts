import { createWarn } from '../core/warn.ts'
import type { Executor } from './connections/executor.ts'
import { wasStoppedAt } from './drivers/pglite/exit-log.ts'
import { embeddedDirectory, PgliteEngine } from './drivers/pglite/pglite.ts'
import { NOW, unlistedStatement } from './statement.ts'

// Only one client at a time can open an embedded directory. So whatever is held when it starts belongs
// to a client that is gone. This does not apply to the application's own PGlite, which clients may share.

/** A worker of an earlier process that still has leases. */
export interface FormerWorker {
  readonly worker: string
  /** The start times of its leases, as an array literal. */
  readonly instants: string
  /** Its process had ended by this time. */
  readonly endedBy: number
  /** Its process did not crash, but was stopped, for example by a file watcher. */
  readonly wasStopped: boolean
}

/** Ends the holder id of a lock that lasts as long as its process. Other locks must last for their `ttl`. */
export const RENEWED_SUFFIX = '-renewed'

const found = new WeakMap<Executor, Set<FormerWorker>>()

/**
 * Releases what earlier processes held in an embedded directory, and notes their leases. Recovery moves those jobs
 * when the first worker or manual claim starts, so a client that only reads changes no job. Then starts maintenance.
 */
export async function takeOverDirectory(executor: Executor): Promise<void> {
  const directory = embeddedDirectory(executor.engine)
  if (directory === undefined) return startMaintenance(executor)
  const rows = await executor.lane('enqueue').run(takeOver, {})
  const endedBy = executor.clock.now()
  const workers = rows.map(({ worker, instants, started_at }) => {
    return { worker, instants, endedBy, wasStopped: wasStoppedAt(directory, started_at) }
  })
  found.set(executor, new Set(workers))
  await startMaintenance(executor)
}

async function startMaintenance({ engine, namespace, ...client }: Executor): Promise<void> {
  if (engine instanceof PgliteEngine) await engine.maintain(namespace, createWarn(client))
}

/** Shared by all workers of a client. Recovery deletes an entry when it has moved its jobs. */
export function formerWorkersOf(executor: Executor): Set<FormerWorker> | undefined {
  return found.get(executor)
}

// Tokens stay, so the next holder gets a higher one. Expired locks are released too, because after a clock
// jump a client would wait for their holders to renew them.
const takeOver = unlistedStatement<
  Record<string, never>,
  { worker: string; instants: string; started_at: number }
>(
  'take_over_directory',
  `
with locks as (
  update millrace.locks set holder = null, expires_at = least(expires_at, ${NOW})
  where holder like '%${RENEWED_SUFFIX}'
),
consumers as (
  update millrace.consumers set holder = null, lease_ends_at = null where lease_ends_at > ${NOW}
),
suspensions as (
  update millrace.suspensions set check_at = '-infinity' where check_at > '-infinity'
),
waiters as (delete from millrace.lock_waiters),
publishers as (delete from millrace.kind_publishers),
workers as (delete from millrace.workers)
select
  worker,
  array_agg(distinct started_at)::text as instants,
  (extract(epoch from min(started_at)) * 1000)::float8 as started_at
from millrace.leases
group by worker`,
)
