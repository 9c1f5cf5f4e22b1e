-- A function, because the row to replace may be newer than the snapshot of the calling statement.
create or replace function millrace.save_limit_usage(name text, tokens_left float8, at_instant timestamptz, first_end timestamptz, refill_ms float8)
returns boolean
language plpgsql volatile
set enable_seqscan = off set enable_bitmapscan = off set plan_cache_mode = force_generic_plan
as $body$
declare
  last_version bigint;
  noted jsonb := nullif(current_setting('{{channel}}.buckets', true), '')::jsonb -> name;
  spent float8;
  bucket record;
begin
  if noted is not null then
    spent := round((noted ->> 'tokens')::float8 - tokens_left);
    tokens_left := 'infinity';
    refill_ms := null;
    for bucket in
      select b.name, t.tokens, (b.bucket_size - t.tokens) / b.tokens_per_ms as refill_ms
      from jsonb_to_recordset(noted -> 'buckets') as b(name text, counts text, tokens float8, tokens_per_ms float8, bucket_size float8)
      cross join lateral (select b.tokens - case b.counts when 'runs' then least(1, spent) else spent end as tokens) t
    loop
      if bucket.name = name then
        tokens_left := bucket.tokens;
        refill_ms := bucket.refill_ms;
      else
        perform millrace.save_limit_usage(bucket.name, bucket.tokens, at_instant, null, bucket.refill_ms);
      end if;
    end loop;
  end if;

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

comment on function millrace.save_limit_usage is 'Internal: replaces a row of `limit_usage`.';
