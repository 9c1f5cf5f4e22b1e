-- Advisory locks fill the server's lock table, and row locks do not. So a transaction takes advisory locks for its first
-- 1 000 dedup keys, and locks a row of `throttles` for each further one (ADR 46). Such a row has an empty kind, which no job
-- can have, the id of the lock as its key, and the id of the transaction in `job_id`. Beyond 50 keys, advisory locks need one
-- of four permits, so that concurrent transactions cannot fill the table together.
create or replace function millrace.lock_keys(locks json) returns int
language plpgsql volatile
set enable_seqscan = off
as $body$
declare
  -- A local setting is undone with its transaction or savepoint, as the locks are.
  earlier constant int := coalesce(nullif(current_setting('millrace_keys.locked', true), ''), '0')::int;
  total int := earlier + (select count(*) from json_to_recordset(locks) as l(is_shared boolean) where not is_shared);
  is_large boolean := total > 1000;
  may_wait boolean := true;
  requested record;
  lock_id bigint;
  -- Large transactions share this lock. Nobody waits for it: it tells the others to lock the kind's rows too.
  flag_id bigint;
begin
  -- At stricter levels, row locks would cause serialization failures between transactions that share keys.
  if earlier <= 50 and total > 50 and not is_large and current_setting('transaction_isolation') = 'read committed' then
    for permit in 1 .. 4 loop
      is_large := not pg_try_advisory_xact_lock(hashtextextended('key permit', permit));
      exit when not is_large;
    end loop;
    -- It stays large, or it could wait for the advisory lock of a key whose row it holds.
    total := case when is_large then 1001 else total end;
  end if;
  perform set_config('millrace_keys.locked', total::text, true);
  for requested in select * from json_to_recordset(locks) as l(name text, is_shared boolean) loop
    lock_id := hashtextextended('{{channel}} ' || requested.name, 0);
    if requested.is_shared then
      perform pg_advisory_xact_lock_shared(lock_id);
      flag_id := hashtextextended('{{channel}} large ' || requested.name, 0);
      if is_large then
        perform pg_advisory_xact_lock_shared(flag_id);
      end if;
      continue;
    end if;

    -- A session lock is taken and released in one expression, where no cancellation can leave it behind.
    if not is_large then
      if not pg_try_advisory_xact_lock(lock_id) then
        perform pg_advisory_xact_lock(lock_id);
      end if;
      continue when (case when pg_try_advisory_lock(flag_id) then pg_advisory_unlock(flag_id) end);
    end if;

    continue when pg_current_xact_id()::text = (
      select t.job_id from millrace.throttles t where t.kind = '' and t.dedup_key = lock_id::text
    );

    -- A transaction that locked the key before the flag was set has no row. This waits for it, and keeps no lock.
    if is_large and may_wait and (case when pg_try_advisory_lock(lock_id) then pg_advisory_unlock(lock_id) end) is null then
      begin
        perform pg_advisory_xact_lock(lock_id);
        raise exception 'release the lock';
      exception
        when raise_exception then null;
        -- Release 0.2.0 locks all its keys first, and then waits for a job of this transaction. check_key covers it.
        when deadlock_detected then may_wait := false;
      end;
    end if;

    insert into millrace.throttles (kind, dedup_key, until, job_id)
    values ('', lock_id::text, clock_timestamp() + interval '1 hour', pg_current_xact_id()::text)
    on conflict (kind, dedup_key) do update set until = excluded.until, job_id = excluded.job_id;
  end loop;
  -- Only cancel_job sets this, so the function of that later migration exists.
  if current_setting('{{channel}}.has_cancels', true) = 'on' then
    perform millrace.apply_key_cancels(hashtextextended('{{channel}} ' || l.name, 0)) from json_to_recordset(locks) as l(name text);
  end if;
  return json_array_length(locks);
end
$body$;

comment on function millrace.lock_keys is 'Internal: locks dedup keys until the transaction ends.';
