-- In the application's transaction, a client writes a job with a dedup key in one round trip, through the functions of
-- `add_job`. It adds its clock and its options for notifications to `mode`.
-- The arguments are text, because the call is not prepared: the server would parse and plan each cast in it every time.
create or replace function millrace.enqueue_keyed_job(
  p_job text, p_payload text, p_mode text, p_now text, p_asked_at text, p_may_defer boolean, p_hint_until text,
  out job_id text, out is_replaced boolean
)
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set enable_sort = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
declare
  fields constant jsonb := p_job::jsonb;
  mode constant jsonb := p_mode::jsonb;
  job millrace.jobs;
  pending millrace.ready;
begin
  -- jsonb_populate_record would look up the type of every column in each call.
  job.id := fields ->> 'id';
  job.kind := fields ->> 'kind';
  job.dedup_key := fields ->> 'dedup_key';
  job.payload := p_payload::json;
  job.options := (fields ->> 'options')::json;
  job.created_at := p_asked_at::timestamptz;
  pending.queue := fields ->> 'queue';
  pending.priority := (fields -> 'priority')::smallint;
  pending.lease_ms := (fields -> 'lease_ms')::bigint;
  if fields ?| '{due_at,delay_ms}' then
    pending.due_at := greatest((fields ->> 'due_at')::timestamptz, job.created_at + (fields -> 'delay_ms')::float8 * interval '1 millisecond');
  end if;
  if fields ?| '{expires_at,expires_after_ms}' then
    pending.expires_at := coalesce(
      (fields ->> 'expires_at')::timestamptz, job.created_at + (fields -> 'expires_after_ms')::float8 * interval '1 millisecond'
    );
  end if;
  pending.sibling := '';
  job_id := millrace.write_job(
    job, pending, mode || jsonb_build_object('now', p_now, 'mayDefer', p_may_defer, 'hintUntil', p_hint_until), false
  );
  is_replaced := false;
  if job_id <> job.id then
    is_replaced := (mode ->> 'merge' = 'replace') is true;
    -- The other job may be running. Then nothing was merged.
    if is_replaced and mode @> '{"type":"live","rerun":false}' then
      is_replaced := exists (select from millrace.journal e where e.asked_id = job.id);
    end if;
  end if;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.enqueue_keyed_job to public;

comment on function millrace.enqueue_keyed_job is
  'Internal. Inserts or merges a job for a client. Returns no id if the client has to decide.';
