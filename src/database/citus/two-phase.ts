import { DatabaseError, MigrationError } from '../../errors.ts'
import type { Queryable, Session } from '../database.ts'
import { readHistory } from '../migrate/migration-history.ts'
import { withMigrationLock } from '../migrate/migration-lock.ts'
import type { MigrationTransaction, WaitOptions } from '../migrate/migration-lock.ts'
import type { Namespace } from '../namespace.ts'
import { bind, unlistedStatement } from '../statement.ts'
import { findMissingGrants, grantPendingCommits } from './commit-grants.ts'
import { isDistributed } from './distributed/mark.ts'
import { findNodeInstallations } from './node-installations.ts'
import { ANCHOR, triggerSql, TWO_PHASE_OBJECTS, WATCHED_WRITES } from './two-phase-sql.ts'

/** `unregistered`: the coordinator is not in `pg_dist_node`, so Citus cannot manage a table on it. */
export type TwoPhaseState = (typeof STATES)[number]

const STATES = ['not-coordinator', 'unregistered', 'missing', 'outdated', 'installed'] as const
const TABLES = Object.keys(WATCHED_WRITES)
// Increase it with each change of `two-phase-sql.ts`.
const VERSION = 4
// From this version on, two-phase commit works, and an upgrade need not lock the busy tables to replace their triggers.
const TRIGGERS_VERSION = 2
const STORE_VERSION = `comment on table millrace.pending_commits is 'Work whose transaction may not have committed on all nodes. Version ${VERSION}.'`
const STEP = 'two-phase commit for Citus'
const ADVICE =
  'It needs the owner of the tables, a connection to every node, and no other table named anchor or pending_commits in the schema. Fix that, and migrate again.'

const relation = (name: string): string =>
  `to_regclass(format('%I.%I', $schema::text, $prefix::text || ${name}))`

const twoPhaseState = unlistedStatement<{ schema: string; prefix: string }, { state: string }>(
  'two_phase_state',
  `
select case
  when (select groupid from pg_dist_local_group) <> 0 then 'not-coordinator'
  when not exists (select from pg_dist_node where groupid = 0) then 'unregistered'
  when exists (select from pg_dist_partition where logicalrelid = ${relation("'anchor'")})
    and version::int >= ${TRIGGERS_VERSION}
    and (
      select count(*)
      from unnest('{${TABLES.join(',')}}'::text[]) name
      join pg_trigger t on t.tgrelid = ${relation('name')} and t.tgname = $prefix::text || name || '_two_phase' and t.tgenabled = 'A'
    ) = ${TABLES.length} then case when version::int >= ${VERSION} then 'installed' else 'outdated' end
  else 'missing'
end as state
from substring(obj_description(${relation("'pending_commits'")}, 'pg_class') from 'Version ([0-9]+)') version`,
)

const ownsTable = unlistedStatement<{ schema: string; prefix: string }, unknown>(
  'owns_pending_commits',
  `select 1 from pg_class where oid = ${relation("'pending_commits'")} and pg_has_role(relowner, 'usage')`,
)

/** Only for a database with Citus. */
export async function readTwoPhaseState(
  queryable: Queryable,
  namespace: Namespace,
): Promise<TwoPhaseState> {
  const { schema, prefix } = namespace
  const [row] = await queryable.query(bind(twoPhaseState, { schema, prefix }, namespace))
  return STATES.find((state) => state === row?.['state']) ?? 'missing'
}

/** Refuses a new installation whose `anchor` would take over installations on the nodes. */
export async function requireUnusedSchema(
  queryable: Queryable,
  namespace: Namespace,
): Promise<void> {
  if ((await readTwoPhaseState(queryable, namespace)) !== 'missing') return
  const { conflict, isShared } = await findNodeInstallations(queryable, namespace)
  if (conflict === undefined || isShared) return
  throw new MigrationError(
    STEP,
    `${conflict}. Citus would drop it together with the coordinator's schema. Use another --schema on the coordinator.`,
  )
}

/** Installs or repairs two-phase commit on a coordinator. Like a migration, each transaction locks one busy table. */
export async function setUpTwoPhase(
  session: Session,
  namespace: Namespace,
  options: WaitOptions,
): Promise<void> {
  const { schema, prefix } = namespace
  const state = await readTwoPhaseState(session, namespace)

  function run(sql?: string, table?: string): Promise<void> {
    async function work(transaction: MigrationTransaction): Promise<void> {
      // Another process may have distributed the namespace since the last step.
      if (isDistributed(await readHistory(transaction, namespace))) return
      try {
        if (table !== undefined) await transaction.lock([{ name: table, mode: 'access exclusive' }])
        if (sql !== undefined) await transaction.execute(namespace.apply(sql))
        // In the transaction that revokes from PUBLIC, so that running clients never lose access.
        await grantPendingCommits(transaction, namespace)
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error
        throw new MigrationError(STEP, `${error.message} ${ADVICE}`, { cause: error })
      }
    }
    return withMigrationLock(session, namespace, { ...options, work })
  }

  if (state === 'installed' && (await findMissingGrants(session, namespace)).length > 0) await run()
  if (state === 'outdated') {
    const owned = await session.query(bind(ownsTable, { schema, prefix }, namespace))
    if (owned.length > 0) await run(TWO_PHASE_OBJECTS + STORE_VERSION, 'pending_commits')
  }
  if (state !== 'missing') return

  const { conflict, unreachable, isShared } = await findNodeInstallations(session, namespace)
  // An existing installation keeps working without two-phase commit, and `doctor` warns.
  if (!isShared && conflict !== undefined) return
  if (!isShared && unreachable !== undefined)
    throw new MigrationError(STEP, `the coordinator cannot query ${unreachable}. ${ADVICE}`)
  await run(ANCHOR)
  await run(TWO_PHASE_OBJECTS)
  for (const table of TABLES) await run(triggerSql(table), table)
  await run(STORE_VERSION)
}
