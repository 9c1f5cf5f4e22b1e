-- Writes merges. A row of `ready` is updated even if no value changes: a claim with an older
-- snapshot then misses the row, and does not run the old input. Each row is locked first, in the
-- order of the keys, and only in the version that was read. If the job was merged, claimed or moved
-- in between, nothing is written, and the enqueue reads it again. Steps in backoff follow the time and the failures of the job.
-- A refused job takes the input, but keeps waiting. A job that this transaction has passed to `cancel_job` ends instead.
create or replace function millrace.merge_into_keys(
  p_merges json, p_now timestamptz, p_asked_at timestamptz, p_may_defer boolean, p_hint_until timestamptz
) returns table (job_id text)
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
  select *
  from json_to_recordset(p_merges) as a(
    job_id text, row_place text, row_version text, payload text, queue text, priority smallint, lease_ms bigint,
    options text, expires_at timestamptz, due_at timestamptz, carry text, is_replaced boolean, starts_over boolean,
    clears_reason boolean, entries json
  )
  where case current_setting('{{channel}}.has_cancels', true) when 'on' then not millrace.cancel_if_deferred(job_id) else true end
),
held as materialized (
  select x.*, h.tid, h.was_due_at, h.is_refused
  from x
  cross join lateral (
    select r.ctid as tid, r.due_at as was_due_at,
      r.due_at = 'infinity' and coalesce(r.reason, '') not in ('suspend', 'rerun', 'line') as is_refused
    from millrace.ready r
    where r.job_id = x.job_id
      and r.ctid = x.row_place::tid
      and r.xmin = x.row_version::xid
      and (r.expires_at is null or r.expires_at > p_now)
    limit 1
    for no key update
  ) h
  where (
    select true
    from json_to_recordset(x.entries) as e(asked text)
    where (select true from millrace.journal j where j.asked_id = e.asked limit 1)
    limit 1
  ) is null
),
changed as (
  update millrace.ready r
  set
    queue = coalesce(a.queue, r.queue),
    priority = coalesce(a.priority, r.priority),
    lease_ms = coalesce(a.lease_ms, r.lease_ms),
    due_at = case when a.is_refused then r.due_at else coalesce(a.due_at, r.due_at) end,
    expires_at = case when a.payload is null then r.expires_at else a.expires_at end,
    failures = case when a.is_replaced then 0 else r.failures end,
    reason = case
      when not a.is_refused and (case r.reason when 'rerun' then a.due_at is not null else a.clears_reason end) then null
      else r.reason
    end
  from held a
  where r.ctid = any (array(select tid from held))
    and (r.job_id = a.job_id) is true
  returning
    r.job_id, r.queue, r.due_at, r.run, r.priority, a.payload, a.options, a.carry, a.is_replaced, a.entries, a.was_due_at,
    a.is_refused
),
body as (
  update millrace.jobs j
  set (payload, queue, priority, options) = (
    -- A merge adds no `lacksScope`, as in merge_job.
    select c.payload::json, c.queue, c.priority,
      case when j.options::text like '%"lacksScope":true%' then c.options else replace(c.options, '"lacksScope":true', '"lacksScope":false') end::json
    from changed c where c.job_id = j.id
  ), input_at = greatest(p_now, (
      select n.input_at from millrace.jobs n
      where n.kind = j.kind and n.dedup_key = j.dedup_key and n.input_at is not null
      order by n.input_at desc, n.id desc
      limit 1
    ) + interval '1 microsecond'), overtaken_by = null, is_retried_by_id = null
  where j.id = any (array(select job_id from changed where payload is not null))
),
attempts as (
  update millrace.steps s
  set (until, failures) = (
    select least(s.until, c.due_at), case when c.is_replaced then 0 else s.failures end from changed c where c.job_id = s.job_id
  )
  where s.job_id = any (array(select job_id from changed where run > 0 and payload is not null))
    and s.outcome = 'waiting' and s.failures > 0
),
uncarried as (
  delete from millrace.carries
  where job_id = any (array(select job_id from changed where is_replaced and carry is null))
),
carried as (
  insert into millrace.carries as c (job_id, carry)
  select job_id, carry::json
  from changed
  where carry is not null
  on conflict (job_id) do update
  set carry = excluded.carry,
    follow_ups_from = case when c.job_id not in (select job_id from x where starts_over) then c.follow_ups_from end
),
logged as (
  insert into millrace.journal (job_id, at, outcome, run, failures, due_at, decision, asked_id)
  select
    c.job_id, p_asked_at, 'merged', c.run, e.failures, coalesce(case when not c.is_refused then e.due_at end, c.was_due_at),
    e.decision, e.asked
  from changed c
  cross join lateral json_to_recordset(c.entries) as e(asked text, decision text, failures int, due_at timestamptz)
),
hints as (
  select count(millrace.announce_for_client(h.queue, h.due_at, null, p_may_defer, p_hint_until)) as sent
  from (select queue, min(due_at) as due_at from changed group by queue) h
)
select changed.job_id
from changed
where (select sent from hints) is not null;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.merge_into_keys to public;

comment on function millrace.merge_into_keys is 'Internal. Writes the merges that a client has decided.';
