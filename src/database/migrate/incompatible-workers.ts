// The start check refuses a release that is too old for the tables, but a running worker never repeats that check. So
// `migrate up` looks for such workers before it applies a migration that they cannot work with (ADR 78).
import { formatNames } from '../../core/format/quantities.ts'
import { MigrationError } from '../../errors.ts'
import type { Queryable } from '../database.ts'
import { LAST_RELEASE } from '../last-release.ts'
import type { Migration } from '../migration-files.ts'
import type { Namespace } from '../namespace.ts'
import { bind, unlistedStatement } from '../statement.ts'

export interface Upgrade {
  readonly namespace: Namespace
  /** The newest migration that the tables have. */
  readonly version: number
  readonly pending: readonly Migration[]
  /** An embedded database has one process at a time, so any worker in its tables is dead. */
  readonly isEmbedded: boolean
}

interface Obstacle {
  /** The first pending migration that a live worker cannot work with. */
  readonly migration: string
  /** Names the workers and the cure. */
  readonly reason: string
}

/** The migration that creates the table `workers`. */
const WORKERS_MIGRATION = 2

// Every release reports once a minute, and counts a worker as dead after two (`WORKER_ALIVE_TTL_MS`). `to_jsonb` also
// works before migration 23, which adds the column.
const liveWorkerVersions = unlistedStatement(
  'live_worker_versions',
  `
select w.worker, coalesce((to_jsonb(w) ->> 'schema_version')::int4, 0) as schema_version
from millrace.workers w
where w.seen_at > clock_timestamp() - interval '2 minutes'
order by w.worker`,
)

/** Undefined if every live worker can work with all pending migrations. */
export async function findIncompatibleWorkers(
  queryable: Queryable,
  { namespace, version, pending, isEmbedded }: Upgrade,
): Promise<Obstacle | undefined> {
  const required = Math.max(1, ...pending.map(({ compatibleFrom }) => compatibleFrom))
  if (required === 1 || isEmbedded || version < WORKERS_MIGRATION) return undefined
  const rows = await queryable.query(bind(liveWorkerVersions, {}, namespace))
  const workersBefore = (id: number): readonly string[] =>
    rows.filter((row) => Number(row['schema_version']) < id).map((row) => String(row['worker']))
  const first = pending.find(
    ({ compatibleFrom }) => compatibleFrom > 1 && workersBefore(compatibleFrom).length > 0,
  )
  if (first === undefined) return undefined
  const release = LAST_RELEASE.version
  return {
    migration: first.name,
    reason: `workers of a release before ${release} are live: ${formatNames(workersBefore(required))}. Stop all processes of that release, or upgrade them to ${release} first. A killed worker counts as live for two minutes`,
  }
}

/** Throws `MigrationError` if a live worker cannot work with a pending migration. */
export async function assertCompatibleWorkers(
  queryable: Queryable,
  upgrade: Upgrade,
): Promise<void> {
  const found = await findIncompatibleWorkers(queryable, upgrade)
  if (found !== undefined) throw new MigrationError(found.migration, `${found.reason}.`)
}
