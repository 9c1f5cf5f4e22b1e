// Installs the functions of a distributed namespace, and their privileges.
import type { TransactionSession } from '../../database.ts'
import type { Migration } from '../../migration-files.ts'
import type { Namespace } from '../../namespace.ts'
import { bind, unlistedStatement } from '../../statement.ts'
import { expectedCatalogue } from '../../verify/catalogue.ts'
import { HOLDER_FUNCTIONS, ORIGIN_FUNCTIONS, PUBLIC_FUNCTIONS, wrapperSql } from './call-sql.ts'
import { definitionsOf, splitStatements } from './definitions.ts'
import { toShards } from './layout.ts'
import type { Layout } from './layout.ts'
import { fenceFunctions, patchFunction, UNFINISHED } from './storage-sql.ts'

type Scripts = readonly Pick<Migration, 'sql'>[]

export async function runScript(
  transaction: TransactionSession,
  namespace: Namespace,
  sql: string,
): Promise<void> {
  for (const statement of splitStatements(sql))
    await transaction.execute(namespace.apply(statement))
}

/** The functions that only a distributed namespace has. */
export function addedFunctions(layout: Layout): string {
  return toShards(fenceFunctions(layout.anchorId) + HOLDER_FUNCTIONS, layout) + ORIGIN_FUNCTIONS
}

export function addedFunctionNames(layout: Layout): readonly string[] {
  const names = definitionsOf('function', [{ sql: addedFunctions(layout) }]).keys()
  return [...names, ...PUBLIC_FUNCTIONS.map((name) => `${name}_local`)]
}

/** The functions that the migrations define, for the shards. */
export function shardFunctions(migrations: Scripts, layout: Layout): string {
  return Array.from(definitionsOf('function', migrations), ([name, text]) => {
    const patched = patchFunction(name, text)
    const local = toShards(`create or replace function millrace.${name}${patched};`, layout)
    return PUBLIC_FUNCTIONS.includes(name)
      ? `${local}${wrapperSql(name, signatureOf(text))};`
      : local
  }).join('')
}

/** Makes the public functions fail until `shardFunctions` replaces them. */
export function unfinishedFunctions(migrations: Scripts): string {
  return [...definitionsOf('function', migrations)]
    .filter(([name]) => PUBLIC_FUNCTIONS.includes(name))
    .map(
      ([name, text]) =>
        `create or replace function millrace.${name}${signatureOf(text)} ${UNFINISHED};`,
    )
    .join('')
}

const signatureOf = (text: string): string => text.slice(0, text.search(/\slanguage /))

// Citus creates a function on the nodes with the default privileges. `pin` can block moves, so it is not for PUBLIC.
const privilegeChanges = unlistedStatement<
  { schema: string; prefix: string; ordinary: string; added: string; revokes: boolean },
  unknown
>(
  'distributed_privileges',
  `
with schema as (select oid from pg_namespace where nspname = $schema::text),
tables as (
  select oid, substr(relname, length($prefix::text) + 1) as name, relacl from pg_class
  where relnamespace = (table schema) and pg_has_role(relowner, 'usage')
),
functions as (
  select oid, prosecdef, prorettype, $added::text::jsonb ? name as is_added
  from pg_proc, substr(proname, length($prefix::text) + 1) name
  where pronamespace = (table schema) and pg_has_role(proowner, 'usage') and ($added::text::jsonb || $ordinary::text::jsonb) ? name
),
roles as (
  select case a.grantee when 0 then 'public' else pg_get_userbyid(a.grantee) end as role,
    bool_or(a.privilege_type <> 'SELECT') as is_writer, bool_or(a.privilege_type = 'DELETE') as is_worker
  from tables t, aclexplode(t.relacl) a where t.name in ('jobs', 'ready', 'signals', 'event_inbox') group by a.grantee
)
select format('revoke execute on function %s from public', oid::regprocedure) as sql
from functions where $revokes::boolean and (is_added and prosecdef or not has_function_privilege('public', oid, 'execute'))
union all
select format('grant execute on function %s to %I', oid::regprocedure, role)
from functions, roles where is_added and prorettype <> 'trigger'::regtype and not has_function_privilege(role, oid, 'execute')
union all
select format('grant %s on %s to %I', privilege, oid::regclass, role)
from roles, lateral (values
  ('anchor', 'select', true), ('anchor', 'delete', is_writer),
  ('pending_commits', 'select', true), ('pending_commits', 'update', is_worker), ('pending_commits', 'delete', is_worker)
) wanted (name, privilege, is_wanted) join tables using (name)
where is_wanted and not has_table_privilege(role, oid, privilege)`,
)

/** Lets each role that may use the tables use the added objects too. Returns the statements that it ran. */
export async function updatePrivileges(
  transaction: TransactionSession,
  namespace: Namespace,
  { layout, revokes = false }: { readonly layout: Layout; readonly revokes?: boolean },
): Promise<readonly string[]> {
  const { schema, prefix } = namespace
  const added = JSON.stringify(addedFunctionNames(layout))
  const ordinary = JSON.stringify(
    expectedCatalogue().flatMap(({ what, name }) => (what === 'function' ? name : [])),
  )
  const rows = await transaction.query(
    bind(privilegeChanges, { schema, prefix, ordinary, added, revokes }, namespace),
  )
  const statements = rows.map(({ sql }) => String(sql))
  for (const sql of statements) await transaction.execute(sql)
  return revokes ? updatePrivileges(transaction, namespace, { layout }) : statements
}
