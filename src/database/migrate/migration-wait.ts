import { rowsOf } from '../connections/runner.ts'
import type { Queryable, TransactionSession } from '../database.ts'
import type { Namespace } from '../namespace.ts'
import { bind } from '../statement.ts'
import { compatibleModes } from './migration-plan.ts'
import type { RelationLock } from './migration-plan.ts'
import { lockHolders, snapshotHolders } from './wait-statements.ts'
import type { BlockerRow } from './wait-statements.ts'

/** What `Migrations.up` is waiting for. */
export interface MigrationWait {
  /** The table or view, with its schema. Null if it is not known. */
  readonly table: string | null
  /** The process ids of the blocking sessions, oldest transaction first. */
  readonly pids: readonly number[]
  /** One line that names the migration, the table and the sessions. */
  readonly message: string
}

const MAX_LISTED_SESSIONS = 3

/** Without a `lock`, it returns the writers of all tables in the namespace. */
export async function findBlockers(
  transaction: TransactionSession,
  namespace: Namespace,
  { lock, now }: { readonly lock: RelationLock | undefined; readonly now: string },
): Promise<readonly BlockerRow[]> {
  const { schema, prefix } = namespace
  const compatible = compatibleModes(lock?.mode ?? 'share').join(',')
  // The server caches pg_stat_activity until the transaction ends.
  await transaction.execute('select pg_stat_clear_snapshot()')
  const params = { now, schema, prefix, name: lock?.name ?? null, compatible }
  return rowsOf(await transaction.query(bind(lockHolders, params, namespace)))
}

export async function findSnapshots(
  queryable: Queryable,
  namespace: Namespace,
  now: string,
): Promise<readonly BlockerRow[]> {
  return rowsOf(await queryable.query(bind(snapshotHolders, { now }, namespace)))
}

/** Other roles cannot see its `backend_type`, but they can see that it has no user. */
export function isAutovacuum({ pid, role }: BlockerRow): boolean {
  return pid !== null && role === null
}

export function pidsOf(blockers: readonly BlockerRow[]): readonly number[] {
  return blockers.flatMap(({ pid }) => pid ?? [])
}

/** Omits their queries, which may contain the application's data. */
export function blockersText(blockers: readonly BlockerRow[]): string {
  const listed = blockers.slice(0, MAX_LISTED_SESSIONS).map(blockerText).join(', ')
  const more = blockers.length - MAX_LISTED_SESSIONS
  return more > 0 ? `${listed} and ${more} more` : listed
}

function blockerText(blocker: BlockerRow): string {
  const { pid, role, application, state, age_ms: ageMs } = blocker
  if (pid === null) return 'a prepared transaction (see pg_prepared_xacts)'
  if (isAutovacuum(blocker)) return `pid ${pid} (autovacuum)`
  const facts = [
    application === null ? null : JSON.stringify(application),
    `role ${JSON.stringify(role)}`,
    state,
    ageMs === null ? null : `open for ${Math.max(0, Math.round(ageMs / 1_000))} s`,
  ]
  return `pid ${pid} (${facts.filter((fact) => fact !== null).join(', ')})`
}
