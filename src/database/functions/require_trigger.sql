-- `trigger_name` has no prefix. Returns true, so that a constraint can call it.
create or replace function millrace.require_trigger(of_table oid, trigger_name text) returns boolean
language plpgsql stable
as $body$
declare
  skipped record;
begin
  select t.tgname, t.tgenabled into skipped
  from pg_catalog.pg_trigger t
  where t.tgrelid = of_table and t.tgname like '%' || trigger_name
    and t.tgenabled not in ('A', case current_setting('session_replication_role') when 'replica' then 'R' else 'O' end);
  if not found then
    return true;
  end if;
  -- Logical replication has no query. Both it and COPY bring the rows that the trigger wrote on the source.
  if current_query() is null or exists (select from pg_catalog.pg_stat_progress_copy p where p.pid = pg_backend_pid()) then
    return true;
  end if;
  raise object_not_in_prerequisite_state using message = format('millrace: this call needs the trigger %s, ', skipped.tgname) ||
    case skipped.tgenabled
      when 'O' then 'which session_replication_role = replica skips. Before the call, run: set local session_replication_role = origin'
      else format('which is disabled. As the owner, run: alter table %s enable trigger %I', of_table::regclass, skipped.tgname)
    end;
end
$body$;

comment on function millrace.require_trigger is 'Internal: fails if this session would skip a trigger.';
