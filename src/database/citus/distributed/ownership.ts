// A Citus with `citus.metadata_replay_protection` copies a function to a node as its owner, unless that is a superuser. It
// then cannot copy the function's grants, which need `set role`. So no node can be added to the database.
import { formatNames } from '../../../core/format/quantities.ts'
import type { Queryable, Row } from '../../database.ts'
import { millraceCommand } from '../../migrate/migration-command.ts'
import { createdTables } from '../../migrate/migration-plan.ts'
import { releasedMigrations } from '../../migration-files.ts'
import type { Namespace } from '../../namespace.ts'
import { bind, unlistedStatement } from '../../statement.ts'
import { HISTORY } from '../../verify/catalogue.ts'
import type { ClusterWarning } from '../cluster-check.ts'
import { definitionsOf } from './definitions.ts'
import { addedFunctionNames } from './functions.ts'
import type { Layout } from './layout.ts'

const NEEDS_SUPERUSER = `exists (select from pg_settings where name = 'citus.metadata_replay_protection')`

const lacksSuperuser = unlistedStatement(
  'distribution_role',
  `select from pg_roles where rolname = current_user and not rolsuper and ${NEEDS_SUPERUSER}`,
)

// The schema and its objects, unless a superuser owns them.
const OBJECTS = `
select what, name, bare_name, rolname::text as owner from (
  select 'schema' what, oid::regnamespace::text as name, null::text bare_name, oid as schema, nspowner as owner from pg_namespace
  union all select 'table', oid::regclass::text, relname, relnamespace, relowner from pg_class
    where relkind in ('r', 'v', 'm') and relnamespace = to_regnamespace('{{schema}}') and not relation_is_a_known_shard(oid)
  union all select 'routine', oid::regprocedure::text, proname, pronamespace, proowner from pg_proc
) o join pg_roles r on r.oid = o.owner where not rolsuper and schema = to_regnamespace('{{schema}}')`

const objectsToTransfer = unlistedStatement(
  'objects_to_transfer',
  `${OBJECTS} and ${NEEDS_SUPERUSER} order by what, name`,
)

// Not only the functions, or the owner of the tables could make those run its code as a superuser.
const TRANSFER = `do $$ declare item record; begin
set local citus.multi_shard_modify_mode to sequential;
for item in ${OBJECTS} loop
  execute format('alter %s %s owner to current_user', item.what, item.name);
end loop; end $$`

interface Transfer {
  readonly owner: string
  readonly cure: string
}

/** Includes dropped objects, because the installation may be older than this release. */
async function migratedNames(): Promise<readonly string[]> {
  return (await releasedMigrations()).flatMap((migration) => [
    ...createdTables([migration]),
    ...definitionsOf('function', [migration]).keys(),
    ...definitionsOf('view', [migration]).keys(),
  ])
}

async function findTransfer(
  queryable: Queryable,
  namespace: Namespace,
  added: readonly string[],
): Promise<Transfer | undefined> {
  const objects = await queryable.query(bind(objectsToTransfer, {}, namespace))
  const names = [HISTORY, 'anchor', 'pending_commits', ...(await migratedNames()), ...added]
  const ownNames = new Set<unknown>(names.map((name) => namespace.prefix + name))
  const isOwn = (object: Row): boolean => ownNames.has(object['bare_name'])

  const routine = objects.find((object) => object['what'] === 'routine' && isOwn(object))
  if (routine === undefined) return undefined
  const owner = String(routine['owner'])

  const foreign = objects.filter((object) => object['what'] !== 'schema' && !isOwn(object))
  const cure = foreign.length > 0 ? moveOutCure(foreign) : transferCure(namespace, owner)
  return { owner, cure }
}

// The user's objects must not gain a superuser's privileges. If they kept their owner, Citus could not create them in this schema.
function moveOutCure(foreign: readonly Row[]): string {
  const list = formatNames(foreign.map(({ name }) => String(name)))
  return `A superuser must take over the schema. First move your own objects out of it: ${list}. Then repeat this command for the next step.`
}

function transferCure(namespace: Namespace, owner: string): string {
  const { schema, prefix } = namespace
  const grants = millraceCommand({ schema, prefix }, 'migrate grants --role <role>')
  const sql = namespace.apply(TRANSFER).replaceAll(/\s+/g, ' ')
  return `Stop the clients, and transfer the schema to a superuser, who runs all later migrations. If clients connect as "${owner}", that role then needs ${grants}. Run this on the coordinator, as the superuser: ${sql}`
}

/** Why distributing an ordinary or missing namespace as this role would keep the cluster from growing. */
export async function findOwnerProblem(
  queryable: Queryable,
  namespace: Namespace,
): Promise<string | undefined> {
  const rule = 'this version of Citus could add no more nodes, because'
  const transfer = await findTransfer(queryable, namespace, ['record_commit', 'confirm_commits'])
  if (transfer !== undefined)
    return `${rule} its owner "${transfer.owner}" is not a superuser. ${transfer.cure}`
  if ((await queryable.query(bind(lacksSuperuser, {}, namespace))).length === 0) return undefined
  return `${rule} this role is not a superuser. Migrate as a superuser, and give the application's role access with migrate grants.`
}

/** Finds a distributed namespace that keeps the cluster from growing, as after an upgrade of Citus. */
export async function checkOwner(
  coordinator: Queryable,
  namespace: Namespace,
  layout: Layout,
): Promise<readonly ClusterWarning[]> {
  const added = [...addedFunctionNames(layout), 'require_route']
  const transfer = await findTransfer(coordinator, namespace, added)
  if (transfer === undefined) return []
  const message = `this version of Citus cannot add or activate a node, because the owner of this distributed namespace, "${transfer.owner}", is not a superuser.`
  return [{ code: 'schema-differs', subject: namespace.schema, message, cure: transfer.cure }]
}
