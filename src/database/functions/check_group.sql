create or replace function millrace.check_group(job record, queue text, other_id text, mode jsonb) returns boolean
language plpgsql
as $body$
begin
  if (millrace.group_of_job(other_id) <> substring(queue from E'\x1F(.*)')) is not true then
    return true;
  end if;
  -- A client throws its own error, which leaves the transaction usable.
  if mode -> 'now' is null then
    perform millrace.reject_argument('dedup_key', job.dedup_key, format(
      'A job of kind %L in another group has this key. Add the group to the key. If groups share a key, or a job can change its group, set dedup.acrossGroups in defineJob().',
      job.kind
    ));
  end if;
  return false;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.check_group to public;

comment on function millrace.check_group is
  'Internal. True unless the job that has a dedup key is in another group. Then it fails for add_job, and is false for a client.';
