-- An expired job keeps its key until a worker cleans up, so the call that finds it ends it.
create or replace function millrace.expire_key(job record, at timestamptz) returns void
language plpgsql
as $body$
begin
  with expired as (
    delete from millrace.ready r
    where r.kind = job.kind and r.dedup_key = job.dedup_key and r.sibling = '' and (r.expires_at <= at) is true
    returning r.*
  )
  insert into millrace.finished (job_id, state, reason, kind, queue, run, failures, finished_at, prune_at)
  select e.job_id, 'dead', 'expired', e.kind, e.queue, e.run, e.failures, at, millrace.prune_time(e.job_id, 'dead', at)
  from expired e
  on conflict (job_id) do nothing;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.expire_key to public;

comment on function millrace.expire_key is 'Internal. Ends the expired job of a dedup key.';
