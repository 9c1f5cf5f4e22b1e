-- Runs in the caller's transaction, which may stay open for long. So it locks no row that a worker waits for. It ends a
-- pending job immediately, and leaves leases, parents and children to `finish_cancels`, which runs at the commit.
create or replace function millrace.cancel_job(id text, decided_by text default null, why text default null) returns boolean
language plpgsql
set enable_seqscan = off
as $body$
declare
  of_id alias for id;
  state text;
begin
  if id is null or id !~ '^[0-7][0-9A-HJKMNP-TV-Z]{25}$' then
    raise exception 'millrace: % is not a job id; pass the id that add_job returned', quote_nullable(id) using errcode = '22023';
  end if;
  decided_by := millrace.truncate_text(decided_by, 1000);
  why := millrace.truncate_text(why, 1000);

  state := millrace.apply_cancel(of_id, decided_by, why, false);
  if state is null then
    return false;
  end if;
  -- finish_cancels could not tell this lock from that of a later enqueue.
  if state = 'running' and millrace.holds_key_lock(of_id) then
    perform millrace.apply_cancel(of_id, decided_by, why, true);
  end if;
  if state = 'running'
    or (select c.outcome is null from millrace.children c where c.child_id = of_id)
    or (select true from millrace.children c where c.parent_id = of_id and c.outcome is null order by c.name, c.position limit 1)
  then
    insert into millrace.deferred_cancels (transaction_id, key_lock, job_id, decided_by, why)
    select pg_current_xact_id()::text, millrace.key_lock_id(j.kind, j.dedup_key), of_id, decided_by, why
    from millrace.jobs j
    where j.id = of_id
    on conflict do nothing;
    perform set_config('{{channel}}.has_cancels', 'on', true), millrace.require_trigger(t.typrelid, 'deferred_cancels_finish')
    from pg_catalog.pg_type t where t.oid = pg_typeof(null::millrace.deferred_cancels);
  end if;
  return true;
end
$body$;

comment on function millrace.cancel_job is
  'Cancels a job in the current transaction. Returns false if the job has ended or does not exist.';
