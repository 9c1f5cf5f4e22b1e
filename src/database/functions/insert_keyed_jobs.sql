-- Inserts jobs whose keys are free. The unique index on (kind, dedup_key, sibling) decides: the row
-- in `ready` is written first, and only those that were written get a row in `jobs`. That insert
-- has no `on conflict`: if the id exists after all, the statement fails and the row in `ready` is
-- undone. A job that is not inserted has found another with its key, or its id was enqueued before;
-- `look_at_keys` says which.
--
-- The order by key, in bytes as the client sorts, prevents deadlocks; of two jobs with one key the
-- first wins. `ready` and `leases` are read in one snapshot, so a job that is claimed meanwhile is
-- found in one of them. The checks are scalar subqueries, because for `not exists` the planner may
-- hash a whole table when its statistics are old.
--
-- Statements on the application's connections are not prepared, and this one takes longer to plan than to run. A function
-- caches its plan. The settings keep a plan that was made for empty tables on the indexes.
create or replace function millrace.insert_keyed_jobs(
  p_asks json, p_now timestamptz, p_asked_at timestamptz, p_may_defer boolean, p_hint_until timestamptz, p_skips_workflows boolean
) returns setof text
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
declare
  expired_tids tid[];
  inserted record;
  hinted_queue text;
  hint text;
  ignored text;
begin
  -- An expired job keeps its key until a worker cleans up, so an enqueue that finds one ends it first. That is a separate
  -- statement, because the executor initialises unused parts too. The limit prevents a hash join over all keyed jobs.
  expired_tids := array(
    select r.tid
    from json_to_recordset(p_asks) as x(kind text, dedup_key text)
    cross join lateral (
      select r.ctid as tid
      from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling = '' and (r.expires_at <= p_now) is true
      limit 1
      for update
    ) r
  );
  if cardinality(expired_tids) > 0 then
    with expired as (
      delete from millrace.ready where ctid = any (expired_tids) returning job_id, kind, queue, run, failures
    )
    insert into millrace.finished (job_id, state, reason, kind, queue, run, failures, finished_at, prune_at)
    select e.job_id, 'dead', 'expired', e.kind, e.queue, e.run, e.failures, p_now, case when k.keep is distinct from 'null' then
      p_now + greatest(60000, coalesce(substring(k.keep from '^[0-9]{1,13}$')::float8, 2592000000)) * interval '1 millisecond'
    end
    from expired e
    left join lateral (
      select (regexp_replace(j.options::text, E'\\\\u(0000|d[89a-f][0-9a-f]{2})', E'\\\\ufffd', 'gi')::json -> 'keep' -> 'dead')::text
      from millrace.jobs j
      where j.id = e.job_id
      limit 1
    ) k (keep) on true
    on conflict (job_id) do nothing;
  end if;

  for inserted in
  with x as materialized (
    select *
    from json_to_recordset(p_asks) as a(dedup_key text, is_rerun boolean, is_live boolean, is_within_group boolean,
      id text, kind text, queue text, payload text, priority smallint, options text, lease_ms bigint,
      delay_ms float8, due_at timestamptz, expires_after_ms float8, expires_at timestamptz
    )
  ),
  queued as (
    insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures, reason, dedup_key, sibling)
    select
      x.id, x.queue, x.kind, x.priority,
      case when x.is_rerun then 'infinity'::timestamptz
        else greatest(p_now, x.due_at, p_asked_at + x.delay_ms * interval '1 millisecond')
      end,
      coalesce(x.expires_at, p_asked_at + x.expires_after_ms * interval '1 millisecond'),
      x.lease_ms, 0, 0, case when x.is_rerun then 'rerun' end, x.dedup_key, ''
    from x
    where (
        select true from millrace.ready r
        where r.kind = x.kind and r.dedup_key = x.dedup_key
          and (r.expires_at is null or r.expires_at > p_now)
          and (not p_skips_workflows or x.is_live or not (r.run > 0 and millrace.has_recorded_step(r.job_id)))
        limit 1
      ) is null
      and (
        (x.is_live or x.is_within_group) is not true
        or (
          select true from millrace.leases l
          where l.kind = x.kind and l.dedup_key = x.dedup_key and l.cancel_requested_at is null
            and (x.is_live or substring(l.queue from E'\x1F(.*)') <> substring(x.queue from E'\x1F(.*)'))
          limit 1
        ) is null
      )
      and (select true from millrace.jobs j where j.id = x.id limit 1) is null
      and (select true from millrace.journal e where e.asked_id = x.id limit 1) is null
    order by x.kind collate "C", x.dedup_key collate "C", x.id collate "C"
    on conflict (kind, dedup_key, sibling) where dedup_key is not null do nothing
    returning job_id, queue, due_at
  ),
  body as (
    insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options, dedup_key, input_at)
    select x.id, x.kind, x.queue, x.payload::json, x.priority, p_asked_at, x.options::json, x.dedup_key,
      greatest(p_now, (
        select n.input_at from millrace.jobs n
        where n.kind = x.kind and n.dedup_key = x.dedup_key and n.input_at is not null
        order by n.input_at desc, n.id desc
        limit 1
      ) + interval '1 microsecond')
    from queued
    join x on x.id = queued.job_id
  )
  select job_id, queue, due_at from queued order by queue, due_at
  loop
    return next inserted.job_id;
    -- One notification for each queue, with its earliest job.
    if inserted.queue is distinct from hinted_queue and inserted.due_at <= p_hint_until and pg_notification_queue_usage() < 0.5 then
      hinted_queue := inserted.queue;
      hint := 'due ' || floor(extract(epoch from inserted.due_at) * 1000)::bigint || ' ' || inserted.queue;
      ignored := case when p_may_defer then millrace.send_hint(hint) else pg_notify('{{channel}}', hint) end;
    end if;
  end loop;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.insert_keyed_jobs to public;

comment on function millrace.insert_keyed_jobs is
  'Internal. Enqueues the jobs whose dedup keys are free, and returns their ids.';
