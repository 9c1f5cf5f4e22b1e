import { InvalidOptionError } from '../../errors.ts'
import { readLayout } from '../citus/distributed/layout.ts'
import { HAS_CITUS } from '../citus/migration-sql.ts'
import type { Engine, Queryable, Session } from '../database.ts'
import { createNamespace } from '../namespace.ts'
import type { Namespace } from '../namespace.ts'
import { STATEMENT_TIMEOUT_MS } from '../start.ts'
import { bind, unlistedStatement } from '../statement.ts'

// A comment can be read without a privilege, and is part of a dump. Unlike the schema, the history belongs to the role
// that migrates. Another process may have created only partitions beyond our count, so all numbers are read.
const readCounts = unlistedStatement<{ schema: string; prefix: string }, never>(
  'partition_counts',
  `
select n.nspname::text as schema, ${HAS_CITUS} as has_citus,
  substring(comment from '^One of ([0-9]+) partitions')::int4 as count,
  case when comment is null and pg_has_role(c.relowner, 'usage') then format('%I on %I.%I', k.conname, n.nspname, c.relname) end as target
from pg_namespace n
join pg_class c on c.relnamespace = n.oid and c.relname = ($prefix::text || 'migrations')::name
join pg_constraint k on k.conrelid = c.oid and k.contype = 'p', obj_description(k.oid, 'pg_constraint') comment
where n.nspname = any (array(select regexp_replace($schema::text, '_[0-9]+$', '_' || i)::name from generate_series(0, 255) i))`,
)

const lockCounts = unlistedStatement(
  'lock_partition_counts',
  `select from pg_advisory_xact_lock(hashtext('millrace partitions'), 0)`,
)

/** Throws if any partition of the set stores another count. `target`: where this one can still store it. */
async function compareCount(
  queryable: Queryable,
  namespace: Namespace,
  count: number,
): Promise<{ isStored: boolean; target: unknown }> {
  const { schema, prefix } = namespace
  const rows = await queryable.query(bind(readCounts, { schema, prefix }, namespace))
  const target = rows.find((row) => row['schema'] === schema)?.['target']
  for (const row of rows) {
    const layout =
      row['has_citus'] === true
        ? await readLayout(queryable, createNamespace(String(row['schema']), prefix))
        : undefined
    const stored = layout?.partitions ?? row['count']
    if (typeof stored !== 'number') continue
    if (stored === count) return { isStored: true, target }
    const rule = `they were created with a count of ${stored}, and another count would separate keys from their jobs. Use partitions(database, ${stored}).`
    throw new InvalidOptionError('partitions()', count, rule)
  }
  return { isStored: false, target }
}

/** For a migrated namespace. The first count stays, and another one throws. False: this role cannot store it. */
export function storeCount(
  session: Session,
  namespace: Namespace,
  count: number,
): Promise<boolean> {
  return session.transaction(async (transaction) => {
    await transaction.query(bind(lockCounts, {}, namespace))
    const { isStored, target } = await compareCount(transaction, namespace, count)
    if (typeof target !== 'string') return isStored
    await transaction.execute(
      `comment on constraint ${target} is 'One of ${count} partitions of Millrace'`,
    )
    return true
  })
}

const checks = new WeakMap<readonly string[], Promise<boolean>>()

/** Throws `InvalidOptionError` if the schemas were created with another count. They use one connection at a time. */
export async function requireStoredCount(
  engine: Engine,
  schemas: readonly string[],
  { namespace, stores }: { readonly namespace: Namespace; readonly stores: boolean },
): Promise<void> {
  async function check(): Promise<boolean> {
    await using session = await engine.connect({
      purpose: 'verify',
      timeoutMs: STATEMENT_TIMEOUT_MS,
      prepare: false,
    })
    if (stores) return await storeCount(session, namespace, schemas.length)
    return (await compareCount(session, namespace, schemas.length)).isStored
  }
  const checked =
    checks.get(schemas)?.then((isStored) => isStored || (stores && check())) ?? check()
  checks.set(schemas, checked)
  // It may be stored later.
  if (!(await checked.catch(() => false)) && checks.get(schemas) === checked) checks.delete(schemas)
  await checked
}
