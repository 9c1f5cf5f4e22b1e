-- Returns the job that has the window, or null if another call has just taken it. A job whose work was not done has none.
create or replace function millrace.take_throttle(job record, window_ms float8) returns text
language plpgsql
as $body$
declare
  held record;
begin
  select t.job_id, coalesce(
    (select f.state <> 'completed' from millrace.finished f where f.job_id between t.job_id and t.job_id order by f.job_id),
    (select l.cancel_requested_at is not null from millrace.leases l where l.job_id = t.job_id),
    (select r.expires_at <= job.created_at from millrace.ready r where r.job_id between t.job_id and t.job_id order by r.job_id),
    false
  ) as is_void
  into held
  from millrace.throttles t
  where t.kind = job.kind and t.dedup_key = job.dedup_key and (t.until > job.created_at) is true;

  insert into millrace.throttles as t (kind, dedup_key, until, job_id)
  values (job.kind, job.dedup_key, job.created_at + window_ms * interval '1 millisecond', job.id)
  on conflict (kind, dedup_key) do update set until = excluded.until, job_id = excluded.job_id
  where t.until <= job.created_at or held.is_void and t.job_id = held.job_id;
  return case when found then job.id when not held.is_void then held.job_id end;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.take_throttle to public;

comment on function millrace.take_throttle is 'Internal. Takes the throttle window of a dedup key.';
