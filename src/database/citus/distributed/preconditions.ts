import { formatNames } from '../../../core/format/quantities.ts'
import { InvalidOptionError } from '../../../errors.ts'
import type { Queryable } from '../../database.ts'
import { MAX_OBJECT_NAME_LENGTH } from '../../namespace.ts'
import type { Namespace } from '../../namespace.ts'
import { bind, unlistedStatement } from '../../statement.ts'
import { createdTables } from '../../migrate/migration-plan.ts'
import { releasedMigrations } from '../../migration-files.ts'
import { HISTORY } from '../../verify/catalogue.ts'
import { findNodeInstallations } from '../node-installations.ts'
import { findOwnerProblem } from './ownership.ts'
import { versionProblem } from './start-check.ts'

// Citus appends the shard's number to each name, and hashes a name that does not fit.
const MAX_PREFIX_BYTES = 63 - MAX_OBJECT_NAME_LENGTH - '_1234567890'.length

const citusVersion = unlistedStatement(
  'distribution_version',
  `select current_setting('citus.version', true) as version from pg_catalog.pg_extension where extname = 'citus'`,
)

// Citus sends the grants of a function without quoting its name, also when it adds a node.
const clusterProblem = unlistedStatement<{ schema: string; prefix: string }, unknown>(
  'distribution_cluster',
  `
select case
  when strpos(format('%I.%I', $schema::text, $prefix::text || 'jobs'), '"') > 0
    then 'Citus does not support functions whose names need quotes. In the schema and the prefix, use a-z, 0-9 and _, without a leading digit or an SQL keyword.'
  when (select groupid from pg_dist_local_group) <> 0 then 'this server is not the coordinator. Connect to the coordinator.'
  when not exists (select from pg_dist_node where groupid = 0) then 'the coordinator is not in pg_dist_node. Call citus_set_coordinator_host() first.'
  when exists (select from pg_dist_node where groupid <> 0 and isactive and noderole = 'primary' and not (hasmetadata and metadatasynced))
    then 'a node lacks the metadata of Citus. Run: select start_metadata_sync_to_all_nodes()'
  else (
    select 'the coordinator cannot connect to ' || string_agg(nodename || ':' || nodeport, ', ') || ' as this role. All nodes must be reachable.'
    from pg_dist_node
    where case when isactive and noderole = 'primary' then not citus_check_connection_to_node(nodename, nodeport) end
  )
end as problem`,
)

// An application may have tables with the names of our two-phase tables. Their indexes tell them apart.
const schemaTables = unlistedStatement<{ schema: string; prefix: string; names: string }, unknown>(
  'distribution_tables',
  `
select c.relname::text as name,
  c.relname in (select $prefix::text || json_array_elements_text($names::text::json)) or exists (
    select from pg_index i join pg_class x on x.oid = i.indexrelid
    where i.indrelid = c.oid and x.relname in ($prefix::text || 'anchor_two_phase', $prefix::text || 'pending_commits_node')
  ) as is_ours,
  pg_has_role(c.relowner, 'usage') and pg_has_role(n.nspowner, 'usage') as is_owned,
  exists (
    select from pg_trigger t join pg_proc p on p.oid = t.tgfoid
    where t.tgrelid = c.oid and p.pronamespace <> n.oid and p.proname <> 'citus_truncate_trigger'
  ) as has_triggers
from pg_class c join pg_namespace n on n.oid = c.relnamespace
where n.nspname = $schema::text and c.relkind in ('r', 'p', 'f')
order by 1`,
)

const foreignViews = unlistedStatement(
  'distribution_views',
  `
select distinct v.oid::regclass::text as name
from pg_class c
join pg_depend d on d.refobjid = c.oid and d.refclassid = 'pg_class'::regclass and d.classid = 'pg_rewrite'::regclass
join pg_rewrite r on r.oid = d.objid
join pg_class v on v.oid = r.ev_class
where c.relnamespace = to_regnamespace('{{schema}}') and not (pg_has_role(v.relowner, 'usage') and has_schema_privilege(v.relnamespace, 'create'))`,
)

// It reads only columns of migration 5.
const liveClients = unlistedStatement(
  'distribution_clients',
  `
select worker as name from millrace.workers where seen_at > clock_timestamp() - interval '1 minute'
union select worker from millrace.leases where lease_ends_at > clock_timestamp()
union select 'the holder of lock ' || name from millrace.locks where holder is not null and expires_at > clock_timestamp()
union select 'consumer ' || consumer from millrace.consumers where lease_ends_at > clock_timestamp()
order by 1`,
)

export function throwUndistributable({ schema }: Namespace, why: string): never {
  throw new InvalidOptionError(
    'distribute',
    true,
    `schema "${schema}" cannot be distributed: ${why}`,
  )
}

/** Throws if an ordinary or missing namespace cannot be distributed now. It changes nothing. */
export async function requireDistributable(
  queryable: Queryable,
  namespace: Namespace,
): Promise<void> {
  const problem =
    (await findClusterProblem(queryable, namespace)) ??
    (await findSchemaProblem(queryable, namespace))
  if (problem !== undefined) throwUndistributable(namespace, problem)
}

async function findClusterProblem(
  queryable: Queryable,
  namespace: Namespace,
): Promise<string | undefined> {
  const [citus] = await queryable.query(bind(citusVersion, {}, namespace))
  if (citus === undefined)
    return 'this database does not have the extension citus. Connect to a Citus coordinator.'
  const untested = versionProblem(String(citus['version']))
  if (untested !== undefined) return untested.what
  const { schema, prefix } = namespace
  const [row] = await queryable.query(bind(clusterProblem, { schema, prefix }, namespace))
  if (typeof row?.['problem'] === 'string') return row['problem']
  const { conflict } = await findNodeInstallations(queryable, namespace)
  return conflict && `${conflict}, which Citus would replace. Use another schema.`
}

async function findSchemaProblem(
  queryable: Queryable,
  namespace: Namespace,
): Promise<string | undefined> {
  const { schema, prefix } = namespace
  if (Buffer.byteLength(prefix) > MAX_PREFIX_BYTES)
    return `its prefix has more than ${MAX_PREFIX_BYTES} bytes, so the names of its shards would not fit. Use a shorter prefix.`
  const names = JSON.stringify([HISTORY, ...createdTables(await releasedMigrations())])
  const tables = await queryable.query(bind(schemaTables, { schema, prefix, names }, namespace))
  const list = (rows: typeof tables): string => formatNames(rows.map(({ name }) => String(name)))
  const foreign = tables.filter((row) => row['is_ours'] !== true)
  if (foreign.length > 0)
    return `Citus would also distribute its other tables: ${list(foreign)}. Move them to another schema.`
  if (tables.some((row) => row['is_owned'] !== true))
    return 'this role does not own the schema and its tables. Connect as their owner.'
  const extended = tables.filter((row) => row['has_triggers'] === true)
  if (extended.length > 0)
    return `the application has foreign keys or triggers on ${list(extended)}, which would not work on shards. Drop them.`
  const views = await queryable.query(bind(foreignViews, {}, namespace))
  if (views.length > 0)
    return `Citus recreates dependent views, and this role may not recreate ${list(views)}. Drop them, and create them afterwards.`
  const ownerProblem = await findOwnerProblem(queryable, namespace)
  if (ownerProblem !== undefined) return ownerProblem
  if (!tables.some(({ name }) => name === `${prefix}consumers`)) return undefined
  const clients = await queryable.query(bind(liveClients, {}, namespace))
  if (clients.length === 0) return undefined
  return `it is in use by ${list(clients)}. Stop all clients. A killed one counts for a minute, and until its leases end.`
}
