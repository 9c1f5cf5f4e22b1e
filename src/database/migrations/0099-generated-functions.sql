-- compatible-from: 96
--
-- Generated from src/database/functions by `npm run generate`; do not edit.

-- The client calls merge functions, logs warnings and reads its clock again after a wait. A free key needs none of
-- these, and usually neither does a pending job that has never run.
create or replace function millrace.needs_client(job record, pending record, existing record, mode jsonb, at timestamptz)
returns boolean
language plpgsql stable
as $body$
begin
  -- write_job ends an expired job, and searches again.
  if existing.expires_at <= at then
    return false;
  end if;
  -- A rerun ignores the time of the call.
  if pending.due_at is not null and (existing.running_id is not null or existing.reason = 'rerun') then
    return true;
  end if;
  -- find_key skips started workflows and the messages of an outbox.
  if existing.job_id is null then
    perform from millrace.ready r where r.kind = job.kind and r.dedup_key = job.dedup_key order by r.sibling limit 1;
    return found;
  end if;
  if existing.sibling <> '' or existing.run > 0 or mode ->> 'merge' = 'function'
    or existing.expires_at <= at + (clock_timestamp() - statement_timestamp())
  then
    return true;
  end if;
  perform from millrace.jobs j
  where j.id = existing.job_id and (j.options::text like '%"key":%') is not true
    and (existing.reason is null or existing.reason = 'rerun' and mode ->> 'type' = 'live' and j.options::text like '%"isExclusive":%')
    and (select true from millrace.carries c where c.job_id = existing.job_id) is null;
  return not found;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.needs_client to public;

comment on function millrace.needs_client is
  'Internal. Whether write_job leaves the decision about a dedup key to the client.';
