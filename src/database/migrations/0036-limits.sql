-- compatible-from: 1
--
-- Limits of queues and groups for all workers together. Workers of earlier releases ignore them.

create table millrace.queue_limits (
  queue text collate "C" not null,
  declared jsonb not null default '{}',
  declared_by text[] not null default '{}',
  override jsonb not null default '{}',
  override_by text,
  override_why text,
  held_until timestamptz,
  changed_at timestamptz not null,
  used_at timestamptz not null,
  constraint {{queue_limits_pkey}} primary key (queue)
);

create index {{queue_limits_queues}} on millrace.queue_limits (queue) where strpos(queue, E'\x1F') = 0;

comment on table millrace.queue_limits is 'The limits and the hold of a queue or a group. A row makes a queue limited; a group has one only if its queue does.';
comment on column millrace.queue_limits.queue is 'The queue, or the queue, U+001F and the group.';
comment on column millrace.queue_limits.declared is 'The limits from the code: concurrency, rate, groupConcurrency, groupRate.';
comment on column millrace.queue_limits.declared_by is 'The kinds that declare them.';
comment on column millrace.queue_limits.override is 'The limits from queues.limit. Each member replaces the declared one; null means no limit.';
comment on column millrace.queue_limits.override_by is 'Who set the override.';
comment on column millrace.queue_limits.override_why is 'Why the override was set.';
comment on column millrace.queue_limits.held_until is 'No job starts before this time (RateLimited).';
comment on column millrace.queue_limits.changed_at is 'In the row of a queue it grows with each change of its limits or those of its groups. Workers then stop waiting.';
comment on column millrace.queue_limits.used_at is 'When the row was last written. prune_limits deletes empty rows ten minutes later.';
comment on index millrace.queue_limits_pkey is 'queue_capacity finds the limits of a queue and its groups.';
comment on index millrace.queue_limits_queues is 'read_queues lists the limited queues without reading their groups.';

-- Rows are replaced, never updated. So a backward scan meets the live row first, however many dead ones an old
-- snapshot keeps.
create table millrace.limit_usage (
  queue text collate "C" not null,
  version bigint not null,
  tokens float8 not null,
  counted_at timestamptz not null,
  first_lease_end timestamptz,
  prune_at timestamptz not null,
  constraint {{limit_usage_pkey}} primary key (queue, version)
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 5000,
  autovacuum_vacuum_cost_delay = 0,
  autovacuum_analyze_scale_factor = 0,
  autovacuum_analyze_threshold = 5000
);

comment on table millrace.limit_usage is 'The token bucket of a limited queue, or of a group with a rate. Written only under the lock of the queue.';
comment on column millrace.limit_usage.queue is 'The queue, or the queue, U+001F and the group.';
comment on column millrace.limit_usage.version is 'One more than in the row that it replaced.';
comment on column millrace.limit_usage.tokens is 'What the bucket held at counted_at. Infinity without a rate.';
comment on column millrace.limit_usage.counted_at is 'The time of the last claim that took jobs.';
comment on column millrace.limit_usage.first_lease_end is 'No counted lease of the queue ends earlier. The count starts here, behind dead index entries.';
comment on column millrace.limit_usage.prune_at is 'When the row may be deleted: ten minutes after the bucket is full again.';
comment on index millrace.limit_usage_pkey is 'queue_capacity finds the newest row.';

-- Volatile, so that each statement in it takes a new snapshot. That of the caller is older than the lock, and would
-- miss the leases of the claim that held the lock before.
create function millrace.queue_capacity(of_queue text, names text[], at_instant timestamptz, takes_lock boolean)
returns table (
  place int, queue text, running int, concurrency int, tokens float8, tokens_per_ms float8, bucket_size float8, held_until timestamptz,
  first_lease_end timestamptz
)
language plpgsql volatile rows 10
set lock_timeout = '250ms' set enable_seqscan = off set enable_bitmapscan = off set jit = off
set plan_cache_mode = force_generic_plan
as $body$
declare
  of_all jsonb;
  of_groups jsonb;
  scan_from timestamptz;
begin
  if takes_lock then
    if current_setting('transaction_isolation') <> 'read committed' then
      raise exception 'millrace: limits need the isolation level read committed';
    end if;
    begin
      perform pg_advisory_xact_lock(hashtextextended('{{channel}} limits ' || of_queue, 0));
    exception when lock_not_available then
      return;
    end;
  end if;

  select l.declared || l.override into of_all from millrace.queue_limits l where l.queue = of_queue;
  of_groups := jsonb_build_object('concurrency', of_all -> 'groupConcurrency', 'rate', of_all -> 'groupRate');
  select u.first_lease_end into scan_from from millrace.limit_usage u where u.queue = of_queue order by u.version desc limit 1;

  return query
  with total as materialized (
    select sum(c.runs)::int as runs, min(c.first_end) as first_end, jsonb_object_agg(c.queue, c.runs) as by_name
    from (
      select l.queue, count(*) as runs, min(l.lease_ends_at) as first_end
      from millrace.leases l
      -- A row comparison, so that the index leases_end cannot serve it.
      where (l.limited_queue, l.lease_ends_at) >= (of_queue, coalesce(scan_from, '-infinity')) and l.limited_queue <= of_queue
      group by l.queue
    ) c
  )
  select
    n.place::int - 1, n.name,
    coalesce(case when n.name = of_queue then total.runs else (total.by_name ->> n.name)::int end, 0),
    x.concurrency,
    -- least() ignores null, so without a rate the bucket is infinite. A row from the future means that the clock was
    -- set back. Without a row the bucket has its burst, but no slack: the first runs of a process are slow to send
    -- their requests, which would arrive together with later ones.
    least('infinity', x.size, case
      when used.counted_at < at_instant + interval '1 minute'
      then used.tokens + date_part('epoch', at_instant - used.counted_at) * 1000 * x.per_ms
      else x.burst
    end),
    x.per_ms, x.size, case when own.held_until > at_instant then own.held_until end, total.first_end
  from unnest(names) with ordinality n (name, place)
  cross join total
  left join lateral (select l.override, l.held_until from millrace.queue_limits l where l.queue = n.name limit 1) own on true
  cross join lateral (
    select
      (e.limits ->> 'concurrency')::int as concurrency,
      (e.limits #>> '{rate,bucketSize}')::float8 as size,
      (e.limits #>> '{rate,tokensPerMs}')::float8 as per_ms,
      case when e.limits #>> '{rate,bucketSize}' is not null then coalesce((e.limits #>> '{rate,burst}')::float8, 1) end as burst
    from (select case when n.name = of_queue then of_all else coalesce(of_groups || own.override, of_groups) end as limits offset 0) e
    offset 0
  ) x
  left join lateral (
    select u.tokens, u.counted_at from millrace.limit_usage u where u.queue = n.name and x.size is not null order by u.version desc limit 1
  ) used on true;
end
$body$;

comment on function millrace.queue_capacity(text, text[], timestamptz, boolean) is 'Internal. The running jobs, limits, tokens and hold of a queue and some of its groups. With takes_lock it first takes the lock of the queue, and returns no rows after 250 ms without it.';

-- A function, because the row to replace may be newer than the snapshot of the calling statement.
create function millrace.save_limit_usage(name text, tokens_left float8, at_instant timestamptz, first_end timestamptz, refill_ms float8)
returns boolean
language plpgsql volatile
set enable_seqscan = off set enable_bitmapscan = off set plan_cache_mode = force_generic_plan
as $body$
declare
  last_version bigint;
begin
  select u.version into last_version from millrace.limit_usage u where u.queue = name order by u.version desc limit 1;
  delete from millrace.limit_usage u where u.queue = name and u.version = last_version;
  insert into millrace.limit_usage (queue, version, tokens, counted_at, first_lease_end, prune_at)
  values (
    name, coalesce(last_version, 0) + 1, tokens_left, at_instant, first_end,
    at_instant + interval '10 minutes' + least(coalesce(refill_ms, 0), 3e10) * interval '1 millisecond'
  );
  return true;
end
$body$;

comment on function millrace.save_limit_usage(text, float8, timestamptz, timestamptz, float8) is 'Internal. Replaces a row of limit_usage. The caller holds the lock of the queue.';
