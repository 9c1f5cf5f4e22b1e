-- Not every caller takes the key lock. The unique index on `ready` still stops a second job, unless the first one is
-- committed and claimed while the insert runs. This function is stable, so it has the snapshot of that insert.
create or replace function millrace.check_key() returns trigger
language plpgsql stable
set enable_seqscan = off
as $body$
declare
  other_id text;
begin
  -- Jobs with the default scope and merge rule take no key lock. In the trigger's condition, this would slow down every insert.
  if new.options::text like '%"isReplacing":true}' then
    return null;
  end if;
  other_id := millrace.claimed_job_of_key(new.kind, new.dedup_key, new.id);
  if other_id is null then
    return null;
  end if;
  perform from millrace.jobs j where j.id = other_id;
  if not found then
    raise unique_violation using message = format('millrace: job %s has just taken this dedup key. Try again.', other_id);
  end if;
  return null;
end
$body$;

comment on function millrace.check_key is
  'Internal: rejects a job whose insert could not see another job with its dedup key.';
