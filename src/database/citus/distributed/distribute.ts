import { DatabaseError, InvalidOptionError, MigrationError } from '../../../errors.ts'
import type { Queryable, Session, TransactionSession } from '../../database.ts'
import { readHistory, versionOf } from '../../migrate/migration-history.ts'
import { withMigrationLock } from '../../migrate/migration-lock.ts'
import type { MigrationTransaction, WaitOptions } from '../../migrate/migration-lock.ts'
import type { Migration } from '../../migration-files.ts'
import type { Namespace } from '../../namespace.ts'
import { bind, unlistedStatement } from '../../statement.ts'
import { expectedCatalogue, readCatalogue } from '../../verify/catalogue.ts'
import {
  addedFunctions,
  runScript,
  shardFunctions,
  unfinishedFunctions,
  updatePrivileges,
} from './functions.ts'
import { propagating, requireLayout } from './later-migrations.ts'
import { layoutComment, readLayout } from './layout.ts'
import { DISTRIBUTION_MIGRATION, isDistributed } from './mark.ts'
import { requireDistributable, throwUndistributable } from './preconditions.ts'
import { preparationSql } from './storage-sql.ts'

export { applyDistributed, propagating } from './later-migrations.ts'

interface Distribution extends WaitOptions {
  readonly namespace: Namespace
  readonly released: readonly Migration[]
  readonly partitions?: number | undefined
}

const MARK = `update millrace.migrations set compatible_from = id where id = ${DISTRIBUTION_MIGRATION};`
// Citus keeps the copied rows on the coordinator, where no retention would ever delete them.
const DISTRIBUTE = `
set local citus.enable_ddl_propagation to on;
select citus_schema_distribute('{{schema}}');
select truncate_local_data_after_distributing_table(oid) from pg_class where relnamespace = '{{schema}}'::regnamespace and relkind = 'r'`

const triggerSwitches = unlistedStatement(
  'trigger_switches',
  `
select format('alter table %s disable trigger %I', tgrelid::regclass, tgname) as disable,
  format('alter table %s enable %s trigger %I', tgrelid::regclass, case tgenabled when 'A' then 'always' end, tgname) as enable
from pg_trigger join pg_class c on c.oid = tgrelid
where relnamespace = '{{schema}}'::regnamespace and tgenabled in ('O', 'A') and not tgisinternal`,
)

/** Returns false if the namespace is already distributed, and throws if it cannot be. It changes nothing. */
export async function needsDistribution(
  queryable: Queryable,
  { namespace, partitions }: Distribution,
): Promise<boolean> {
  const { hasCitus } = await readCatalogue(queryable, namespace, [])
  const layout = hasCitus ? await readLayout(queryable, namespace) : undefined
  if (layout === undefined) await requireDistributable(queryable, namespace)
  else if (
    partitions !== undefined &&
    layout.partitions !== null &&
    layout.partitions !== partitions
  ) {
    const rule = `schema "${namespace.schema}" is one of ${layout.partitions} partitions, and the count cannot change.`
    throw new InvalidOptionError('partitions', partitions, rule)
  }
  return layout === undefined
}

/** Takes two transactions, and clients refuse the namespace between them. Returns false if there was nothing to do. */
export async function distribute(session: Session, distribution: Distribution): Promise<boolean> {
  const { namespace, partitions = null } = distribution
  await inTransaction(session, distribution, async (transaction) => {
    if (!(await needsDistribution(transaction, distribution))) return
    const migrations = await appliedMigrations(transaction, distribution)
    const tables = expectedCatalogue().filter(
      ({ what, since }) => what === 'table' && since <= versionOf(migrations),
    )
    const names = new Set(tables.map(({ name }) => name))
    await transaction.lock(Array.from(names, (name) => ({ name, mode: 'access exclusive' })))
    // A client may have started since the check.
    await requireDistributable(transaction, namespace)
    const script = [
      preparationSql(),
      MARK,
      unfinishedFunctions(migrations),
      layoutComment({ partitions, isComplete: false }),
    ]
    await runScript(transaction, namespace, script.join(';'))
    // They would fire for each row that Citus copies to the shards.
    const triggers = await transaction.query(bind(triggerSwitches, {}, namespace))
    for (const { disable } of triggers) await transaction.execute(String(disable))
    await runScript(transaction, namespace, DISTRIBUTE)
    for (const { enable } of triggers) await transaction.execute(String(enable))
  })
  return completeDistribution(session, distribution)
}

/**
 * Installs what a distributed namespace lacks. Citus has created the functions on the nodes over connections of its
 * own, so replacing them in the first transaction would deadlock, unless the owner is a superuser.
 */
export function completeDistribution(
  session: Session,
  distribution: Distribution,
): Promise<boolean> {
  const { namespace } = distribution
  return inTransaction(session, distribution, async (transaction) => {
    const layout = await requireLayout(transaction, namespace)
    const partitions = layout.partitions ?? distribution.partitions ?? null
    const isOutdated = !layout.isComplete || partitions !== layout.partitions
    // The row may have been lost and restored.
    if (!isDistributed(await readHistory(transaction, namespace)))
      await runScript(transaction, namespace, MARK)
    if (isOutdated) {
      const functions = shardFunctions(await appliedMigrations(transaction, distribution), layout)
      const comment = layoutComment({ partitions, isComplete: true })
      await runScript(transaction, namespace, addedFunctions(layout) + functions + comment)
    }
    await updatePrivileges(transaction, namespace, { layout, revokes: isOutdated })
    return isOutdated
  })
}

/** Runs the grants of an ordinary namespace without its sequences, and then those for the added objects. */
export async function grantDistributed(
  transaction: TransactionSession,
  namespace: Namespace,
  statements: readonly string[],
): Promise<readonly string[]> {
  const layout = await requireLayout(transaction, namespace)
  const common = statements.filter((sql) => !sql.startsWith('grant select on sequence '))
  await transaction.execute('set local citus.multi_shard_modify_mode to sequential')
  for (const sql of common) await transaction.execute(sql)
  return [...common, ...(await updatePrivileges(transaction, namespace, { layout }))]
}

async function appliedMigrations(
  queryable: Queryable,
  { namespace, released }: Distribution,
): Promise<readonly Migration[]> {
  const version = versionOf(await readHistory(queryable, namespace))
  if (version > versionOf(released))
    throwUndistributable(
      namespace,
      `a newer release has migrated it to version ${version}. Use that release.`,
    )
  return released.filter(({ id }) => id <= version)
}

function inTransaction<T>(
  session: Session,
  { namespace, onWait, maxWaitMs }: Distribution,
  work: (transaction: MigrationTransaction) => Promise<T>,
): Promise<T> {
  return withMigrationLock(propagating(session), namespace, {
    onWait,
    maxWaitMs,
    work: (transaction) => work(transaction).catch(fail),
  })
}

function fail(cause: unknown): never {
  if (!(cause instanceof DatabaseError)) throw cause
  throw new MigrationError('--distribute', `${cause.message} Run it again to continue.`, { cause })
}
