-- Returns the row of `ready` that a call merges into, as look_at_keys does. With scope live, `running_id` is a running job or a
-- started workflow. Stable, so that it reads one snapshot: a job that is claimed meanwhile is found in `ready` or in `leases`.
create or replace function millrace.find_key(job record, at timestamptz, is_live boolean) returns record
language plpgsql stable
as $body$
declare
  existing record;
  candidate record;
  chosen_sibling text;
  workflow_id text;
begin
  select r.ctid, r.xmin, r.job_id, r.sibling, r.queue, r.priority, r.lease_ms, r.due_at, r.expires_at, r.run, r.failures, r.reason,
    null::text as running_id, true as has_pending
  into existing
  from millrace.ready r
  where r.kind = job.kind and r.dedup_key = job.dedup_key
  order by r.sibling
  limit 1;

  if existing.sibling > '' or is_live and existing.expires_at <= at then
    for candidate in
      select c.job_id, c.sibling, c.run, c.run > 0 and (
        select true from millrace.steps s where s.job_id = c.job_id and (s.outcome <> 'waiting' or s.failures is null) limit 1
      ) as has_steps
      from (
        select r.* from millrace.ready r
        where r.kind = job.kind and r.dedup_key = job.dedup_key and r.sibling = (
          select n.id from millrace.jobs n
          where n.kind = job.kind and n.dedup_key = job.dedup_key and n.input_at is not null
          order by n.input_at desc, n.id desc
          limit 1
        )
        union all
        (select r.* from millrace.ready r where r.kind = job.kind and r.dedup_key = job.dedup_key order by r.sibling desc)
      ) c
      where (c.expires_at <= at) is not true and c.reason is distinct from 'line'
    loop
      if candidate.has_steps then
        workflow_id := least(workflow_id, candidate.job_id);
      elsif chosen_sibling is null then
        chosen_sibling := candidate.sibling;
        exit when not is_live or candidate.run = 0 and workflow_id is null;
      end if;
    end loop;
    -- Without a candidate this finds only an expired job, which the caller ends.
    select r.ctid, r.xmin, r.job_id, r.sibling, r.queue, r.priority, r.lease_ms, r.due_at, r.expires_at, r.run, r.failures, r.reason,
      null::text as running_id, true as has_pending
    into existing
    from millrace.ready r
    where r.kind = job.kind and r.dedup_key = job.dedup_key and r.sibling = coalesce(chosen_sibling, '');
    -- The key is not free, even if no job was chosen.
    existing.has_pending := true;
  end if;

  if is_live then
    select coalesce(min(of_key.job_id), workflow_id) into existing.running_id
    from (
      select l.job_id from millrace.leases l
      where l.kind = job.kind and l.dedup_key = job.dedup_key and l.cancel_requested_at is null
      offset 0
    ) of_key;
  end if;
  return existing;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.find_key to public;

comment on function millrace.find_key is 'Internal. The pending job and the running job of a dedup key.';
