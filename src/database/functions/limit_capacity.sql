-- Volatile for the same reason as queue_capacity. One query counts both leases and waiting jobs, because a settlement
-- moves a job between them without the lock.
create or replace function millrace.limit_capacity(of_queue text, names text[], at_instant timestamptz, takes_lock boolean, with_slot text)
returns table (
  place int, queue text, running int, concurrency int, tokens float8, tokens_per_ms float8, bucket_size float8, held_until timestamptz,
  first_lease_end timestamptz, cost_tokens float8, buckets jsonb, counts_jobs boolean, keeps_slots boolean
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
    if not millrace.lock_limits(of_queue) then return; end if;
  end if;

  select l.declared || l.override into of_all from millrace.queue_limits l where l.queue = of_queue;
  of_groups := jsonb_build_object(
    'concurrency', of_all -> 'groupConcurrency', 'rate', of_all -> 'groupRate', 'rates', of_all -> 'groupRates',
    'counts', coalesce(of_all -> 'groupCounts', of_all -> 'counts')
  );
  select u.first_lease_end into scan_from from millrace.limit_usage u where u.queue = of_queue order by u.version desc limit 1;

  return query
  with total as materialized (
    select
      min(c.first_end) as first_end,
      jsonb_object_agg(c.queue, c.runs) || jsonb_build_object(of_queue, sum(c.runs)) as runs,
      jsonb_object_agg(c.queue, c.holders) || jsonb_build_object(of_queue, sum(c.holders)) as holders
    from (
      select l.queue, count(*) as runs, count(*) filter (where l.slot is distinct from 'shared') as holders, min(l.lease_ends_at) as first_end
      from millrace.leases l
      where (l.limited_queue, l.lease_ends_at) >= (of_queue, coalesce(scan_from, '-infinity')) and l.limited_queue <= of_queue
      group by l.queue
    ) c
  )
  select
    n.place::int - 1, n.name,
    -- A job that has a slot needs only room to run.
    greatest(0, (total.runs ->> n.name)::int, coalesce((total.holders ->> n.name)::int, 0) + case
      when with_slot is not null or not x.counts_jobs or x.concurrency is null then 0
      when n.name = of_queue
      then (select count(*) from millrace.ready r where r.slot is not null and r.slot || split_part(r.queue, E'\x1F', 1) = 'own' || n.name)
      else (select count(*) from millrace.ready r where r.slot is not null and r.slot || r.queue = 'own' || n.name)
    end)::int,
    x.concurrency, coalesce(b.binding[2], 'infinity'), b.binding[3], b.binding[4],
    case when own.held_until > at_instant then own.held_until end, total.first_end,
    coalesce(b.cost_tokens, 'infinity'), b.buckets,
    x.counts_jobs, ('jobs' in (of_all ->> 'counts', of_groups ->> 'counts')) is true
  from unnest(names) with ordinality n (name, place)
  cross join total
  left join lateral (select l.override, l.held_until from millrace.queue_limits l where l.queue = n.name limit 1) own on true
  cross join lateral (
    select e.limits, (e.limits ->> 'concurrency')::int as concurrency, (e.limits ->> 'counts' = 'jobs') is true as counts_jobs
    from (select case when n.name = of_queue then of_all else coalesce(of_groups || own.override, of_groups) end as limits offset 0) e
    offset 0
  ) x
  cross join lateral (
    select
      -- The bucket with the longest wait, or else with the fewest tokens.
      min(array[least(0, (k.tokens - 1) / k.tokens_per_ms), k.tokens, k.tokens_per_ms, k.bucket_size]) filter (where k.counts is not null) as binding,
      min(k.tokens) filter (where k.counts = 'cost') as cost_tokens,
      jsonb_agg(k) as buckets
    from (
      select
        r.name, r.rate, (r.rate ->> 'tokensPerMs')::float8 as tokens_per_ms, (r.rate ->> 'bucketSize')::float8 as bucket_size,
        -- Null: the job has paid already.
        case when (x.counts_jobs and with_slot <> 'offered') is not true then coalesce(r.rate ->> 'counts', 'cost') end as counts,
        millrace.bucket_tokens(
          (r.rate ->> 'bucketSize')::float8, (r.rate ->> 'tokensPerMs')::float8, (r.rate ->> 'burst')::float8,
          used.tokens, at_instant - used.counted_at
        ) as tokens
      from (
        select n.name, x.limits -> 'rate' as rate where x.limits ->> 'rate' is not null
        union all
        select concat(E'\x1E', n.name, E'\x1E', e.rate ->> 'counts', ' ', e.rate ->> 'per'), e.rate
        from jsonb_array_elements(nullif(x.limits -> 'rates', 'null')) e (rate)
      ) r
      left join lateral (
        select u.tokens, u.counted_at from millrace.limit_usage u where u.queue = r.name order by u.version desc limit 1
      ) used on true
      offset 0
    ) k
  ) b;
end
$body$;

comment on function millrace.limit_capacity is
  'Internal: like `queue_capacity`, with all rates, and for a job with this value of `ready.slot`.';
