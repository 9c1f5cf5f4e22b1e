import { NotMigratedError } from '../../errors.ts'
import type { Queryable } from '../database.ts'
import { flag, namespaceFlags } from '../migrate/migration-command.ts'
import { namespaceText } from '../migrate/migration-history.ts'
import type { DatabaseProblem } from '../migrate/migration-history.ts'
import type { Namespace } from '../namespace.ts'
import { bind, statement } from '../statement.ts'
import type { Statement } from '../statement.ts'

const MAX_NAMED = 3

// Many tools have a table `migrations`. Ours is recognized by a column.
export const listInstallations: Statement<
  { readonly limit: number },
  { readonly schema: string; readonly prefix: string }
> = statement(
  'list_installations',
  `
select n.nspname::text as schema, left(c.relname::text, -length('migrations')) as prefix
from pg_catalog.pg_class c
join pg_catalog.pg_namespace n on n.oid = c.relnamespace
join pg_catalog.pg_attribute a on a.attrelid = c.oid and a.attname = 'compatible_from'
where c.relkind = 'r' and c.relname like '%migrations' and pg_catalog.has_schema_privilege(n.oid, 'usage')
order by 1, 2
limit $limit::int`,
)

/**
 * If the tables are missing, the message first names the other installations of the database. A forgotten
 * `--schema` is the likelier cause then, and `migrate up` would create a second, empty installation.
 */
export async function notMigratedError(
  queryable: Queryable,
  namespace: Namespace,
  problems: readonly DatabaseProblem[],
): Promise<NotMigratedError> {
  const hint = await installationsHint(queryable, namespace, problems)
  return new NotMigratedError(namespace.schema, problems, hint)
}

/** Empty, or a text to put before the command that creates the tables. */
export async function installationsHint(
  queryable: Queryable,
  namespace: Namespace,
  problems: readonly DatabaseProblem[],
): Promise<string> {
  const isMissing = problems.some(({ code }) => code === 'missing')
  // The other installations beside a member belong to other tenants.
  if (!isMissing || namespace.member !== undefined) return ''
  // A failure must not replace the error that the hint is for.
  const rows = await queryable
    .query(bind(listInstallations, { limit: MAX_NAMED + 1 }, namespace))
    .catch(() => [])
  const others = rows
    .map((row) => ({ schema: String(row['schema']), prefix: String(row['prefix']) }))
    .filter(({ schema, prefix }) => schema !== namespace.schema || prefix !== namespace.prefix)
  const [first] = others
  if (first === undefined) return ''
  const names = others.slice(0, MAX_NAMED).map(namespaceText).join(', ')
  const flags = namespaceFlags(first).trim() || flag('--schema', first.schema)
  const use = others.length === 1 ? 'it, pass' : 'one, pass for example'
  return `this database has Millrace in ${names}${others.length > MAX_NAMED ? ' and more' : ''}. To use ${use} ${flags}, or the same to open(). Only if you want another installation: `
}
