import { DatabaseError, NotMigratedError } from '../../errors.ts'
import { isLockTimeout } from '../connections/with-retries.ts'
import type { Queryable, Session } from '../database.ts'
import type { Namespace } from '../namespace.ts'
import { bind } from '../statement.ts'
import { expectedCatalogue, lookupNames, readCatalogue, sequencesOf } from '../verify/catalogue.ts'
import type { LiveCatalogue } from '../verify/catalogue.ts'
import { findDrift } from '../verify/drift.ts'
import { migrationCommand } from './migration-command.ts'
import { namespaceText } from './migration-history.ts'
import type { DatabaseProblem } from './migration-history.ts'
import { withMigrationLock } from './migration-lock.ts'
import { laggingSequences } from './repair-statements.ts'
import { INSUFFICIENT_PRIVILEGE } from '../drivers/errors/sqlstates.ts'

/**
 * A sequence that is behind its table. Logical replication copies rows but not sequences. On such
 * a copy inserts fail with duplicate keys, and new messages and events sort before older ones.
 */
interface LaggingSequence {
  readonly name: string
  readonly maxUsed: bigint
}

/** Null: the sequences cannot be read, so they were not checked. */
export async function sequenceProblems(
  queryable: Queryable,
  namespace: Namespace,
  live: LiveCatalogue,
): Promise<readonly DatabaseProblem[] | null> {
  if (!canReadSequences(live)) return null
  try {
    const lagging = await findLagging(queryable, namespace, { is_exact: false })
    return lagging.length === 0 ? [] : [problemOf(lagging, namespace)]
  } catch (error) {
    if (isLockTimeout(error)) return null
    throw error
  }
}

/**
 * Advances the sequences that are behind, and returns their names. Throws `NotMigratedError` if
 * the role does not own them.
 */
export async function advanceSequences(
  session: Session,
  namespace: Namespace,
): Promise<readonly string[]> {
  const expected = expectedCatalogue()
  const live = await readCatalogue(session, namespace, lookupNames(expected))
  if (!canReadSequences(live)) return []
  const lagging = await findLagging(session, namespace, { is_exact: true }).catch(
    (error: unknown) => {
      // A table or column is missing. The start check reports that, with the fix.
      const isUndefined =
        error instanceof DatabaseError && error.sqlstate?.startsWith('42') === true
      if (isUndefined && findDrift(expected, live.objects, namespace).length > 0) return []
      throw error
    },
  )
  try {
    // One transaction each: a writer may use two sequences in either order.
    for (const sequence of lagging) {
      const sql = namespace.apply(advanceSql(sequence))
      await withMigrationLock(session, namespace, (transaction) => transaction.execute(sql))
    }
  } catch (error) {
    if (!(error instanceof DatabaseError) || error.sqlstate !== INSUFFICIENT_PRIVILEGE) throw error
    throw new NotMigratedError(namespace.schema, [problemOf(lagging, namespace)])
  }
  return lagging.map(({ name }) => namespace.prefix + name)
}

// ALTER SEQUENCE changes nothing here, but blocks nextval until the commit. Without that lock a
// writer could pass the target between the comparison and setval, which would then move backward.
function advanceSql({ name, maxUsed }: LaggingSequence): string {
  return `alter sequence millrace.${name} no cycle;
select setval(tableoid, ${maxUsed}) from millrace.${name} where last_value <= ${maxUsed}`
}

function canReadSequences({ unreadable, readableSequences }: LiveCatalogue): boolean {
  const sequences = sequencesOf(expectedCatalogue())
  return unreadable.length === 0 && sequences.every(({ name }) => readableSequences.includes(name))
}

async function findLagging(
  queryable: Queryable,
  namespace: Namespace,
  params: { readonly is_exact: boolean },
): Promise<readonly LaggingSequence[]> {
  const rows = await queryable.query(bind(laggingSequences, params, namespace))
  return rows.map((row) => ({
    name: String(row['name']),
    maxUsed: BigInt(String(row['max_used'])),
  }))
}

function problemOf(lagging: readonly LaggingSequence[], namespace: Namespace): DatabaseProblem {
  const sequences = lagging.map(({ name }) => namespace.prefix + name)
  return {
    code: 'behind',
    what: `${namespaceText(namespace)} has sequences that are behind their tables, as after logical replication: ${sequences.join(', ')}. The owner of the tables must advance them`,
    command: migrationCommand(namespace, 'up'),
    sequences,
  }
}
