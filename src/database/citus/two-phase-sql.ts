// What `migrate up` installs on a coordinator (ADR 60). It is not a migration, because Citus may be added at any time.
// The script runs again for a repair or a new version, so it is idempotent, and must keep serving the previous release.

/** Every call that shares a transaction with the application makes one of these writes. */
export const WATCHED_WRITES: Readonly<Record<string, string>> = {
  jobs: 'insert',
  ready: 'update',
  leases: 'update',
  finished: 'insert',
  journal: 'insert',
  signals: 'insert or update',
  steps: 'insert or update',
  event_inbox: 'insert',
  consumers: 'insert or update',
}

// These connections never run statements of the application. The name alone does not identify them, because a pooler may
// leave it to its next client. A transaction that another node coordinates cannot be changed.
const IS_EXEMPT = `(
    current_setting('search_path') = 'pg_catalog,pg_temp'
      and current_setting('application_name') ~ '^millrace (claim|settle|renew|enqueue|publish|send|steps|turns|consumers|maintenance|migrate)( |$)'
    or current_setting('application_name') = 'millrace migrate' and current_setting('citus.enable_ddl_propagation', true) is not distinct from 'off'
    or starts_with(current_setting('application_name'), 'citus_internal')
  )`

/** The subject of a job's dedup key, if it has one. It makes the next job of the key wait for the previous one. */
export const keySubjectOf = (id: string): string => `
  select 'key ' || hashtextextended(j.kind || ' ' || j.dedup_key, 0) from millrace.jobs j where j.id = ${id} and j.dedup_key is not null`

// Deferred, because Citus restricts what a transaction may do after it has written to `anchor`.
export const triggerSql = (table: string): string => `
drop trigger if exists {{${table}_two_phase}} on millrace.${table};
create constraint trigger {{${table}_two_phase}}
  after ${WATCHED_WRITES[table]} on millrace.${table}
  deferrable initially deferred
  for each row when (not ${IS_EXEMPT})
  execute function millrace.record_commit('${table}');
alter table millrace.${table} enable always trigger {{${table}_two_phase}}`

// Citus was dropped, or this is a restored copy without it.
const LACKS_CITUS = `to_regclass('pg_catalog.pg_dist_node') is null`

/** A literal would not work for all names. */
const nameOf = (table: string): string => `pg_typeof(null::millrace.${table})::text`

// In a shared schema, the application may have a table of that name. Ours has a constraint that tells them apart.
export const ANCHOR: string = `
create table if not exists millrace.anchor (id integer constraint {{anchor_two_phase}} primary key);
comment on constraint {{anchor_two_phase}} on millrace.anchor is 'A write to this table makes Citus commit in two phases.';
set local citus.enable_ddl_propagation to on;
select citus_add_local_table_to_metadata(anchor)
from cast(${nameOf('anchor')} as regclass) anchor
where not exists (select from pg_dist_partition where logicalrelid = anchor)`

/**
 * The nodes on which a transaction was prepared. Citus records them with the coordinator's commit, and deletes them once
 * its recovery has seen them committed. A gid is the transaction's name and a 32-bit number.
 */
export const participantsOf = (name: string): string => `(
  select n.nodename, n.nodeport, n.nodename || ':' || n.nodeport as node, t.gid
  from pg_dist_node n
  cross join lateral (
    select t.gid from pg_dist_transaction t
    where t.groupid = n.groupid and t.gid between ${name} and ${name} || '99999999999' and starts_with(t.gid, ${name})
    offset 0
  ) t
  where n.noderole = 'primary'
)`

// Release 0.3.0 granted the table to PUBLIC and narrowed that with policies, which made pg_dump fail for backup roles.
export const PENDING_COMMITS = `
create table if not exists millrace.pending_commits (
  subject text collate "C" not null,
  name text not null,
  recorded_at timestamptz not null default clock_timestamp(),
  node text,
  problem text,
  primary key (subject, name)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, vacuum_truncate = false);
create index if not exists {{pending_commits_node}} on millrace.pending_commits (node) where node is not null;
drop policy if exists readers on millrace.pending_commits;
drop policy if exists writers on millrace.pending_commits;
alter table millrace.pending_commits disable row level security;
revoke all on millrace.pending_commits from public;`

// It also acts if no node was written to so far: that can still happen, after SET CONSTRAINTS or in a later trigger.
const RECORD_COMMIT = `
create or replace function millrace.record_commit() returns trigger
language plpgsql security definer set search_path = pg_catalog, pg_temp set enable_seqscan = off set jit = off
as $body$
declare
  transaction_name text := coalesce(current_setting('{{channel}}.transaction_name', true), '');
  changed text;
begin
  if transaction_name = '' then
    if ${LACKS_CITUS} then
      return null;
    end if;
    -- The write turns on two-phase commit.
    delete from millrace.anchor where id = 0;
    select format('citus_%s_%s_%s_', t.initiator_node_identifier, pg_backend_pid(), t.transaction_number)
    into transaction_name from get_current_transaction_id() t where t.transaction_number <> 0;
    if not found then
      return null;
    end if;
    transaction_name := set_config('{{channel}}.transaction_name', transaction_name, true);
  end if;
  case tg_argv[0]
    when 'jobs' then changed := new.id;
    when 'event_inbox' then changed := 'event ' || new.stream || ' ' || new.id;
    when 'consumers' then changed := 'consumer ' || new.stream || ' ' || new.consumer;
    else changed := new.job_id;
  end case;
  insert into millrace.pending_commits values (changed, transaction_name) on conflict do nothing;
  if tg_argv[0] = 'finished' then
    insert into millrace.pending_commits
    select c.parent_id, transaction_name from millrace.children c where c.child_id = changed collate "C"
    union all
    select k.subject, transaction_name from (${keySubjectOf('changed')}) k (subject)
    on conflict do nothing;
  end if;
  return null;
end
$body$;
revoke execute on function millrace.record_commit from public;`

// Rows are read before the nodes are asked, so a gid that a node does not list has committed there. Each request costs
// the node a new connection, so its response also confirms other rows, which later calls would ask about.
const CONFIRM_COMMITS = `
create or replace function millrace.confirm_commits(subjects text[], skipped_nodes text[], timeout_ms integer)
returns table (subject text, node text, is_unreachable boolean, age_ms float8)
language plpgsql set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off
set plan_cache_mode = force_generic_plan set citus.remote_task_check_interval = 1 set citus.node_connection_timeout = 1000
as $body$
declare
  parts jsonb;
  responses jsonb;
begin
  if ${LACKS_CITUS} or not exists (select from millrace.pending_commits c where c.subject = any (subjects)) then
    return;
  end if;
  select jsonb_agg(x) into parts
  from (
    select c.subject, c.name, c.recorded_at, c.subject in (select unnest(subjects)) as is_requested, p.*
    from (
      select * from millrace.pending_commits c where c.subject = any (subjects)
      union (select * from millrace.pending_commits c where c.node is null order by c.subject limit 500)
    ) c
    left join lateral ${participantsOf('c.name')} p on true
  ) x;

  perform set_config('citus.node_connection_timeout', timeout_ms::text, true);
  select jsonb_object_agg(r.node_name || ':' || r.node_port, case when r.success then r.result::jsonb else to_jsonb(r.result) end)
  into responses
  from (
    select array_agg(n.nodename) as names, array_agg(n.nodeport) as ports,
      array_agg('select pg_catalog.to_json(array(select gid from pg_catalog.pg_prepared_xacts))'::text) as commands
    from (select distinct * from jsonb_to_recordset(parts) p (nodename text, nodeport int, node text, is_requested boolean)) n
    where n.is_requested and n.node is not null and n.node <> all (skipped_nodes)
  ) n, master_run_on_worker(n.names, n.ports, n.commands, true) r;

  select jsonb_agg(x) into parts
  from (
    select p.*, jsonb_typeof(response) = 'string' as has_failed,
      p.gid is null or (jsonb_typeof(response) = 'array' and not response ? p.gid) is true as is_committed,
      case jsonb_typeof(response) when 'string' then response #>> '{}' when 'array' then 'the transaction is still prepared' end as problem
    from jsonb_to_recordset(parts) p (subject text, name text, recorded_at timestamptz, is_requested boolean, node text, gid text),
      jsonb_extract_path(responses, p.node) response
  ) x;

  if current_setting('transaction_read_only') = 'off' and has_table_privilege(${nameOf('pending_commits')}, 'delete') then
    with locked as materialized (
      select p.*, c.ctid as tid
      from (
        select distinct on (p.subject, p.name) *
        from jsonb_to_recordset(parts) p (subject text, name text, node text, problem text, is_committed boolean)
        order by p.subject, p.name, p.is_committed, p.problem
      ) p
      cross join lateral (
        select c.ctid from millrace.pending_commits c
        where c.subject = p.subject and c.name = p.name and (p.is_committed or p.problem <> coalesce(c.problem, ''))
        for update skip locked
      ) c
    ),
    deleted as (
      delete from millrace.pending_commits c where c.ctid = any (array(select l.tid from locked l where l.is_committed))
    )
    update millrace.pending_commits c set (node, problem) = (select l.node, l.problem from locked l where l.tid = c.ctid)
    where c.ctid = any (array(select l.tid from locked l where not l.is_committed));
  end if;

  return query
  select p.subject, p.node, p.has_failed is true, date_part('epoch', clock_timestamp() - p.recorded_at) * 1000
  from jsonb_to_recordset(parts) p (subject text, node text, recorded_at timestamptz, is_requested boolean, is_committed boolean, has_failed boolean)
  where p.is_requested and not p.is_committed;
end
$body$;
grant execute on function millrace.confirm_commits to public;`

export const TWO_PHASE_OBJECTS: string = PENDING_COMMITS + RECORD_COMMIT + CONFIRM_COMMITS
