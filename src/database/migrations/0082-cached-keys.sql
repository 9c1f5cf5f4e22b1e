-- compatible-from: 1
--
-- Like those of migration 75, these statements take longer to plan than to run, so functions cache their plans.

create or replace function millrace.announce_for_client(
  queue text, due_at timestamptz, reason text, may_defer boolean, hint_until timestamptz
) returns void
language plpgsql
as $body$
declare
  hint text;
  ignored text;
begin
  if reason = 'rerun' and hint_until > '-infinity' then
    hint := 'rerun';
  elsif due_at <= hint_until then
    hint := 'due ' || floor(extract(epoch from due_at) * 1000)::bigint || ' ' || queue;
  end if;
  if hint is not null and pg_notification_queue_usage() < 0.5 then
    ignored := case when may_defer then millrace.send_hint(hint) else pg_notify('{{channel}}', hint) end;
  end if;
end
$body$;

comment on function millrace.announce_for_client is 'Internal. Notifies workers of a job, with the clock and the options of a client.';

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
  select (b.options::text like '%"isExclusive":%') is true or not (b.options::text like '%"isReplacing":%') is true as is_exclusive
) rules
cross join lateral (select case when c.reason = 'rerun' and not rules.is_exclusive then p_now else c.due_at end as at) due;
end
$body$;

comment on function millrace.look_up_keys is 'Internal. Finds the pending and running jobs of dedup keys.';

-- Writes merges. A row of `ready` is updated even if no value changes: a claim with an older
-- snapshot then misses the row, and does not run the old input. Each row is locked first, in the
-- order of the keys, and only in the version that was read. If the job was merged, claimed or moved
-- in between, nothing is written, and the enqueue reads it again. Steps in backoff follow the time and the failures of the job.
-- A job that this transaction has passed to `cancel_job` ends instead.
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
  select x.*, h.tid, h.was_due_at
  from x
  cross join lateral (
    select r.ctid as tid, r.due_at as was_due_at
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
    due_at = coalesce(a.due_at, r.due_at),
    expires_at = case when a.payload is null then r.expires_at else a.expires_at end,
    failures = case when a.is_replaced then 0 else r.failures end,
    reason = case when (case r.reason when 'rerun' then a.due_at is not null else a.clears_reason end) then null else r.reason end
  from held a
  where r.ctid = any (array(select tid from held))
    and (r.job_id = a.job_id) is true
  returning
    r.job_id, r.queue, r.due_at, r.run, r.priority, a.payload, a.options, a.carry, a.is_replaced, a.entries, a.was_due_at
),
body as (
  update millrace.jobs j
  set (payload, queue, priority, options) = (
    select c.payload::json, c.queue, c.priority, c.options::json from changed c where c.job_id = j.id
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
    c.job_id, p_asked_at, 'merged', c.run, e.failures, coalesce(e.due_at, c.was_due_at), e.decision, e.asked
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

comment on function millrace.merge_into_keys is 'Internal. Writes the merges that a client has decided.';

-- For different keys with scope `record`, after `lock_keys`. It inserts the jobs whose keys have no row in `jobs`,
-- and returns the newest job of each other key. That row stays while a job moves between the other tables, so claims
-- and settlements do not matter. A repeated id returns its own job. The range on the key leaves `jobs_key` as the only
-- index with this order: with `=`, the planner may walk the primary key.
--
-- Under REPEATABLE READ the snapshot may be older than the lock, and miss a job. So each new job also writes the row
-- of its key in `throttles`. An upsert that conflicts with a row which its snapshot cannot see fails with a
-- serialization error.
--
-- A call with scope `pending` takes no lock. If it has just inserted the key, no id is returned,
-- and the next attempt finds its job.
create or replace function millrace.insert_unless_recorded(
  p_asks json, p_now timestamptz, p_asked_at timestamptz, p_may_defer boolean, p_hint_until timestamptz
) returns table (asked text, job_id text, is_new boolean, created_at float8)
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
  from json_to_recordset(p_asks) as a(dedup_key text, window_ms float8,
    id text, kind text, queue text, payload text, priority smallint, options text, lease_ms bigint,
    delay_ms float8, due_at timestamptz, expires_after_ms float8, expires_at timestamptz
  )
),
found as materialized (
  select x.id, coalesce(own.id, newest.id) as job_id, own.created_at
  from x
  left join lateral (select id, created_at from millrace.jobs where id = x.id limit 1) own on true
  left join lateral (
    select j.id
    from millrace.jobs j
    where j.kind = x.kind and j.dedup_key between x.dedup_key and x.dedup_key
    order by j.dedup_key desc, j.id desc
    limit 1
  ) newest on true
),
queued as (
  insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures, reason, dedup_key, sibling)
  select
    x.id, x.queue, x.kind, x.priority,
    greatest(p_now, x.due_at, p_asked_at + x.delay_ms * interval '1 millisecond'),
    coalesce(x.expires_at, p_asked_at + x.expires_after_ms * interval '1 millisecond'),
    x.lease_ms, 0, 0, null, x.dedup_key, ''
  from x
  where x.id in (select id from found where job_id is null)
  order by x.kind collate "C", x.dedup_key collate "C"
  on conflict (kind, dedup_key, sibling) where dedup_key is not null do nothing
  returning job_id, queue, due_at
),
body as (
  insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options, dedup_key)
  select x.id, x.kind, x.queue, x.payload::json, x.priority, p_asked_at, x.options::json, x.dedup_key
  from x
  where x.id in (select job_id from queued)
  returning id
),
marked as (
  insert into millrace.throttles (kind, dedup_key, until, job_id)
  select kind, dedup_key, p_asked_at + coalesce(window_ms * interval '1 millisecond', interval '1 hour'), id
  from x
  where id in (select id from body)
  order by kind collate "C", dedup_key collate "C"
  on conflict (kind, dedup_key) do update set until = excluded.until, job_id = excluded.job_id
),
hints as (
  select count(millrace.announce_for_client(h.queue, h.due_at, null, p_may_defer, p_hint_until)) as sent
  from (select queue, min(due_at) as due_at from queued group by queue) h
)
select
  found.id as asked,
  coalesce(body.id, found.job_id) as job_id,
  body.id is not null as is_new,
  (extract(epoch from found.created_at) * 1000)::float8 as created_at
from found
left join body on body.id = found.id
where (select sent from hints) is not null;
end
$body$;

comment on function millrace.insert_unless_recorded is 'Internal. Inserts the jobs whose dedup keys no job has.';

-- For different keys with `throttle`. The call that writes the row of the window also inserts the job; the
-- others get the id of that job. The row outlives the job. But if the job died, expired, was
-- cancelled or is to be cancelled, its work was not done, and the next call takes the window.
--
-- `held` sees the window as it was before this statement. If that one is over or void and another
-- call has just taken a new one, no id is returned, and the next attempt sees the new window. A
-- repeated id takes no window and returns its own job. Windows are compared with the time of the
-- call, not with the current time: so the second of two jobs in one call never finds the window of
-- the first over. `is true` keeps the planner from the index on `until`, which cannot find a key. The
-- waiting job is found by its key, because a plan from when `ready` was empty may search an id in any index.
create or replace function millrace.insert_throttled(
  p_asks json, p_now timestamptz, p_asked_at timestamptz, p_may_defer boolean, p_hint_until timestamptz
) returns table (asked text, job_id text, is_new boolean, created_at float8)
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
  from json_to_recordset(p_asks) as a(dedup_key text, window_ms float8,
    id text, kind text, queue text, payload text, priority smallint, options text, lease_ms bigint,
    delay_ms float8, due_at timestamptz, expires_after_ms float8, expires_at timestamptz
  )
),
own as materialized (
  select j.id, j.created_at
  from x
  cross join lateral (select id, created_at from millrace.jobs where id = x.id limit 1) j
),
held as materialized (
  select
    x.id, t.job_id,
    coalesce(
      (select f.state <> 'completed' from millrace.finished f where f.job_id = t.job_id),
      (select l.cancel_requested_at is not null from millrace.leases l where l.job_id = t.job_id),
      (
        select r.expires_at <= p_now
        from millrace.ready r
        where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling in ('', t.job_id) and (r.job_id = t.job_id) is true
      ),
      false
    ) as is_void
  from x
  cross join lateral (
    select t.job_id
    from millrace.throttles t
    where t.kind = x.kind and t.dedup_key = x.dedup_key and (t.until > p_asked_at) is true
    limit 1
  ) t
),
won as (
  insert into millrace.throttles as t (kind, dedup_key, until, job_id)
  select x.kind, x.dedup_key, p_asked_at + x.window_ms * interval '1 millisecond', x.id
  from x
  where x.id not in (select id from own)
  order by x.kind collate "C", x.dedup_key collate "C"
  on conflict (kind, dedup_key) do update
    set until = excluded.until, job_id = excluded.job_id
    where t.until <= p_asked_at or t.job_id in (select job_id from held where is_void)
  returning t.job_id
),
body as (
  insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options, dedup_key)
  select x.id, x.kind, x.queue, x.payload::json, x.priority, p_asked_at, x.options::json, x.dedup_key
  from x
  where x.id in (select job_id from won)
  returning id
),
queued as (
  insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures, reason, dedup_key, sibling)
  select
    x.id, x.queue, x.kind, x.priority,
    greatest(p_now, x.due_at, p_asked_at + x.delay_ms * interval '1 millisecond'),
    coalesce(x.expires_at, p_asked_at + x.expires_after_ms * interval '1 millisecond'),
    x.lease_ms, 0, 0, null, x.dedup_key, x.id
  from x
  where x.id in (select id from body)
  returning queue, due_at
),
hints as (
  select count(millrace.announce_for_client(h.queue, h.due_at, null, p_may_defer, p_hint_until)) as sent
  from (select queue, min(due_at) as due_at from queued group by queue) h
)
select
  x.id as asked,
  coalesce(body.id, own.id, held.job_id) as job_id,
  body.id is not null as is_new,
  (extract(epoch from own.created_at) * 1000)::float8 as created_at
from x
left join body on body.id = x.id
left join own on own.id = x.id
left join held on held.id = x.id and not held.is_void
where (select sent from hints) is not null;
end
$body$;

comment on function millrace.insert_throttled is 'Internal. Inserts the jobs whose dedup keys have no throttle window.';

-- As in migration 75. The functions run with the privileges of the caller, so this grants no access to any table.
grant execute on function
  millrace.announce_for_client, millrace.look_up_keys, millrace.merge_into_keys, millrace.insert_unless_recorded,
  millrace.insert_throttled to public;
