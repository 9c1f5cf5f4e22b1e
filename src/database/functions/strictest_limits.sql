-- Rates with the same unit and period share a bucket. One with the slowest refill and the smallest size keeps them all.
create or replace function millrace.strictest_limits(candidates jsonb[])
returns jsonb
language sql immutable
as $body$
  select coalesce(jsonb_object_agg(key, strictest), '{}')
  from (
    select key, case when bool_or(bucket is not null) then jsonb_agg(strictest order by bucket) else jsonb_agg(strictest) -> 0 end as strictest
    from (
      select key, bucket, coalesce(
        to_jsonb(min(value::int) filter (where jsonb_typeof(value) = 'number')),
        -- "jobs" sorts before "runs".
        to_jsonb(min(value #>> '{}') filter (where jsonb_typeof(value) = 'string')),
        jsonb_strip_nulls((array_agg(value order by value -> 'tokensPerMs', value))[1] || jsonb_build_object(
          'bucketSize', min((value ->> 'bucketSize')::numeric),
          'burst', nullif(min(coalesce((value ->> 'burst')::int, 0)), 0)
        ))
      ) as strictest
      from (
        select m.key, e.value, case when jsonb_typeof(m.value) = 'array' then array[e.value -> 'per', e.value -> 'counts'] end as bucket
        from unnest(candidates) limits, jsonb_each(limits) m, jsonb_array_elements('[]' || m.value) e
        union all
        -- Groups count what their queue counts, unless their own declaration says otherwise.
        select 'groupCounts', limits -> 'counts', null
        from unnest(candidates) limits
        where limits ? 'counts' and not limits ? 'groupCounts' and exists (select from unnest(candidates) other where other ? 'groupCounts')
        union all
        -- A rate that counts runs still does so if another declaration counts jobs. Claims read this in `billedSlot`.
        select 'rateCounts', '"runs"', null
        from unnest(candidates) limits, unnest(candidates) other
        where limits ?| '{rate,rates}' and coalesce(limits ->> 'counts', 'runs') = 'runs' and other ->> 'counts' = 'jobs'
          or limits ?| '{groupRate,groupRates}' and coalesce(limits ->> 'groupCounts', limits ->> 'counts', 'runs') = 'runs'
            and coalesce(other ->> 'groupCounts', other ->> 'counts') = 'jobs'
      ) declared
      group by key, bucket
    ) buckets
    group by key
  ) members
$body$;

comment on function millrace.strictest_limits is 'Internal: the limits that keep all of the given ones.';
