-- Volatile, so that each statement in it takes a new snapshot. That of the caller is older than the lock, and would
-- miss the leases of the claim that held the lock before.
-- A worker that has not yet seen a change knows one bucket for each name. Under `rates` such a claim gets one token at most.
-- It then takes one job, whose cost save_limit_usage can derive and charge to all buckets.
create or replace function millrace.queue_capacity(of_queue text, names text[], at_instant timestamptz, takes_lock boolean)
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
  has_rates boolean;
begin
  if takes_lock then
    if not millrace.lock_limits(of_queue) then return; end if;
  end if;

  select l.declared || l.override, l.has_group_rates into of_all, has_rates from millrace.queue_limits l where l.queue = of_queue;
  if has_rates or of_all ?| '{rates,groupRates}' then
    return query
    with capacity as materialized (
      select *, takes_lock and c.buckets @? '$[*].rate.counts' as is_single
      from millrace.limit_capacity(of_queue, names, at_instant, false, 'offered') c
    ),
    noted as materialized (
      select set_config('{{channel}}.buckets', coalesce(
        jsonb_object_agg(c.queue, jsonb_build_object('tokens', least(1, c.tokens), 'buckets', c.buckets))::text, ''
      ), true) as setting
      from capacity c
      where c.is_single
    )
    select
      c.place, c.queue, c.running, c.concurrency, least(c.tokens, case when c.is_single then 1 end),
      -- After that job, the next claim finds out how long to wait.
      case when c.is_single and c.tokens >= 1 - 1e-9 then 1e9 else c.tokens_per_ms end,
      c.bucket_size, c.held_until, c.first_lease_end
    from capacity c, noted
    where noted.setting is not null;
    return;
  end if;

  -- limit_capacity would return the same, but takes longer under the lock (ADR 58).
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
    millrace.bucket_tokens(x.size, x.per_ms, x.burst, used.tokens, at_instant - used.counted_at),
    x.per_ms, x.size, case when own.held_until > at_instant then own.held_until end, total.first_end
  from unnest(names) with ordinality n (name, place)
  cross join total
  left join lateral (select l.override, l.held_until from millrace.queue_limits l where l.queue = n.name limit 1) own on true
  cross join lateral (
    select
      (e.limits ->> 'concurrency')::int as concurrency,
      (e.limits #>> '{rate,bucketSize}')::float8 as size,
      (e.limits #>> '{rate,tokensPerMs}')::float8 as per_ms,
      (e.limits #>> '{rate,burst}')::float8 as burst
    from (select case when n.name = of_queue then of_all else coalesce(of_groups || own.override, of_groups) end as limits offset 0) e
    offset 0
  ) x
  left join lateral (
    select u.tokens, u.counted_at from millrace.limit_usage u where u.queue = n.name and x.size is not null order by u.version desc limit 1
  ) used on true;
end
$body$;

comment on function millrace.queue_capacity is 'Internal: computes what the limits of a queue and its groups allow.';
