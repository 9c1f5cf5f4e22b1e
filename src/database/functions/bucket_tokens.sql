-- A row of limit_usage from the future means that the clock was set back. Without a row the bucket has its burst, but no
-- slack: the first runs of a process are slow to send their requests, which would arrive together with later ones.
-- The planner inlines this function, unless it is strict or has settings.
create or replace function millrace.bucket_tokens(size float8, per_ms float8, burst float8, saved float8, age interval)
returns float8
language sql immutable
as $body$
  select least(size, case
    when size is null then 'infinity'
    when age > interval '-1 minute' then saved + date_part('epoch', age) * 1000 * per_ms
    else coalesce(burst, 1)
  end)
$body$;

comment on function millrace.bucket_tokens is
  'Internal: the tokens in a bucket, `age` after they were saved. Infinite without a rate.';
