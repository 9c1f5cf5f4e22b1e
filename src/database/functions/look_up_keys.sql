-- Reads all that the decision needs in one snapshot. A call merges into the newest pending job of its key. That is the one with an
-- empty `sibling`, which was inserted while no other was pending. Otherwise it has the newest input, or else the highest id.
-- A job that is held only until an older one has started is no rerun, and counts as due.
-- For a job without `dedup_key` only the id is looked up. `offset 0` keeps `min` from walking the primary key.
-- With `p_skips_workflows`, a pending workflow that has recorded a step counts as running.
create or replace function millrace.look_up_keys(p_asks json, p_now timestamptz, p_skips_workflows boolean)
returns table (
  asked text, repeated text, repeated_at float8, merged_into text, merged_as text, merged_at float8, running text, is_leased boolean,
  job_id text, row_place text, row_version text, run integer, failures integer, priority integer, is_rerun boolean,
  is_in_backoff boolean, due_at float8, expires_at float8, created_at float8, payload text, carry text
)
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
#variable_conflict use_column
begin
return query
with x as materialized (
  select * from json_to_recordset(p_asks) as a(id text, kind text, dedup_key text, skipped text[])
)
select
  x.id as asked,
  j.id as repeated,
  (extract(epoch from j.created_at) * 1000)::float8 as repeated_at,
  m.job_id as merged_into, m.decision as merged_as,
  (extract(epoch from m.at) * 1000)::float8 as merged_at,
  coalesce(leased.id, (
    select w.job_id
    from millrace.ready w
    where p_skips_workflows and w.kind = x.kind and w.dedup_key = x.dedup_key and w.sibling > ''
      and w.run > 0 and millrace.has_recorded_step(w.job_id)
      and (w.expires_at is null or w.expires_at > p_now)
    limit 1
  )) as running,
  leased.id is not null as is_leased,
  c.job_id, c.ctid::text as row_place, c.xmin::text as row_version, c.run, c.failures,
  c.priority::int4 as priority, c.reason = 'rerun' and rules.is_exclusive as is_rerun,
  case when c.reason in ('retry', 'recover') then (
    select e.note from millrace.journal e where e.job_id between c.job_id and c.job_id order by e.job_id desc, e.id desc limit 1
  ) is distinct from 'the handler was not called: this worker cannot read the job' end as is_in_backoff,
  case when isfinite(due.at) then (extract(epoch from due.at) * 1000)::float8 end as due_at,
  case when isfinite(c.expires_at) then (extract(epoch from c.expires_at) * 1000)::float8 end as expires_at,
  case when isfinite(b.created_at) then (extract(epoch from b.created_at) * 1000)::float8 end as created_at,
  case when not (b.dedup_key is not null and (b.options::text like '%"key":%') is true) then b.payload::text end as payload,
  (select s.carry::text from millrace.carries s where s.job_id = c.job_id) as carry
from x
left join lateral (
  select min(job_id) as id
  from (
    select l.job_id
    from millrace.leases l
    where l.kind = x.kind and l.dedup_key = x.dedup_key and l.cancel_requested_at is null
    offset 0
  ) of_key
) leased on true
left join lateral (select id, created_at from millrace.jobs where id = x.id limit 1) j on true
left join lateral (select job_id, decision, at from millrace.journal where asked_id = x.id limit 1) m on true
left join lateral (
    (
      select r.job_id, r.ctid, r.xmin, r.run, r.failures, r.priority, r.reason, r.due_at, r.expires_at
      from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling = ''
        and (r.job_id = any (x.skipped)) is not true
        and (r.expires_at is null or r.expires_at > p_now)
      order by r.sibling desc
      limit 1
    )
    union all
    (
      select r.job_id, r.ctid, r.xmin, r.run, r.failures, r.priority, r.reason, r.due_at, r.expires_at
      from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling = (
      select n.id from millrace.jobs n
      where n.kind = x.kind and n.dedup_key = x.dedup_key and n.input_at is not null
      order by n.input_at desc, n.id desc
      limit 1
    )
        and not (p_skips_workflows and r.run > 0 and millrace.has_recorded_step(r.job_id))
        and (r.job_id = any (x.skipped)) is not true
        and (r.expires_at is null or r.expires_at > p_now)
      order by r.sibling desc
      limit 1
    )
    union all
    (
      select r.job_id, r.ctid, r.xmin, r.run, r.failures, r.priority, r.reason, r.due_at, r.expires_at
      from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling > ''
        and not (p_skips_workflows and r.run > 0 and millrace.has_recorded_step(r.job_id))
        and (r.job_id = any (x.skipped)) is not true
        and (r.expires_at is null or r.expires_at > p_now)
      order by r.sibling desc
      limit 1
    )
    limit 1
) c on true
left join lateral (select payload, options, created_at, dedup_key from millrace.jobs where id = c.job_id limit 1) b on true
cross join lateral (
  select (b.options::text like '%"isExclusive":%') is true as is_exclusive
) rules
cross join lateral (select case when c.reason = 'rerun' and not rules.is_exclusive then p_now else c.due_at end as at) due;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.look_up_keys to public;

comment on function millrace.look_up_keys is 'Internal. Finds the pending and running jobs of dedup keys.';
