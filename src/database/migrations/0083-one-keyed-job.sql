-- compatible-from: 1
--
-- In the application's transaction, a client writes a job with a dedup key in one round trip, through the functions of
-- `add_job`. It adds its clock and its options for notifications to `mode`. `add_job` behaves as before.

create or replace function millrace.write_keyed_job(
  p_job jsonb, p_payload json, p_mode jsonb, p_now timestamptz, p_asked_at timestamptz, p_may_defer boolean, p_hint_until timestamptz,
  out job_id text, out is_replaced boolean
)
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set enable_sort = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
declare
  job millrace.jobs;
  pending millrace.ready;
begin
  job := jsonb_populate_record(job, p_job);
  job.payload := p_payload;
  job.options := (p_job ->> 'options')::json;
  job.created_at := p_asked_at;
  pending := jsonb_populate_record(pending, p_job);
  pending.due_at := greatest(pending.due_at, p_asked_at + (p_job -> 'delay_ms')::float8 * interval '1 millisecond');
  pending.expires_at := coalesce(pending.expires_at, p_asked_at + (p_job -> 'expires_after_ms')::float8 * interval '1 millisecond');
  pending.sibling := '';
  job_id := millrace.write_job(
    job, pending, p_mode || jsonb_build_object('now', p_now, 'mayDefer', p_may_defer, 'hintUntil', p_hint_until), false
  );
  is_replaced := (job_id <> job.id and p_mode ->> 'merge' = 'replace') is true;
  -- The other job may be running. Then nothing was merged.
  if is_replaced and p_mode @> '{"type":"live","rerun":false}' then
    is_replaced := exists (select from millrace.journal e where e.asked_id = job.id);
  end if;
end
$body$;

comment on function millrace.write_keyed_job is 'Internal. Inserts or merges a job for a client. Returns no id if the client has to decide.';

-- The client calls merge functions, logs warnings and reads its clock again after a wait. A free key needs none of
-- these, and usually neither does a pending job that has never run.
create or replace function millrace.needs_client(job record, pending record, existing record, mode jsonb, at timestamptz)
returns boolean
language plpgsql stable
as $body$
begin
  -- write_job ends an expired job, and searches again.
  if existing.expires_at <= at then
    return false;
  end if;
  -- A rerun ignores the time of the call.
  if pending.due_at is not null and (existing.running_id is not null or existing.reason = 'rerun') then
    return true;
  end if;
  -- find_key skips started workflows and the messages of an outbox.
  if existing.job_id is null then
    perform from millrace.ready r where r.kind = job.kind and r.dedup_key = job.dedup_key order by r.sibling limit 1;
    return found;
  end if;
  if existing.sibling <> '' or existing.run > 0 or mode ->> 'merge' = 'function'
    or existing.expires_at <= at + (clock_timestamp() - statement_timestamp())
    or mode -> 'warnsIfEarly' = 'true' and pending.due_at > existing.due_at
  then
    return true;
  end if;
  perform from millrace.jobs j
  where j.id = existing.job_id and (j.options::text like '%"key":%') is not true
    and (existing.reason is null or existing.reason = 'rerun' and mode ->> 'type' = 'live' and j.options::text like '%"isExclusive":%')
    and (select true from millrace.carries c where c.job_id = existing.job_id) is null;
  return not found;
end
$body$;

comment on function millrace.needs_client is 'Internal. Whether write_job leaves the decision about a dedup key to the client.';

create or replace function millrace.write_job(job record, pending record, mode jsonb, has_custom_id boolean) returns text
language plpgsql
as $body$
declare
  mode_type constant text := mode ->> 'type';
  client_now constant timestamptz := (mode ->> 'now')::timestamptz;
  waited interval;
  at timestamptz;
  existing record;
  written record;
  other_id text;
  backoff_reason text;
  ignored text;
begin
  if mode_type in ('live', 'record') then
    ignored := millrace.lock_keys(json_build_array(
      json_build_object('name', array_to_json(array[job.kind])::text, 'is_shared', true),
      json_build_object('name', array_to_json(array[job.kind, job.dedup_key])::text, 'is_shared', false)
    ));
  end if;

  -- Each further attempt means that another call or a worker has changed a job of the key.
  for attempt in 1 .. 1000 loop
    -- After a long wait for the key, the client's time is outdated. A second wait must get its own statement_timeout, and
    -- the client's error for too many attempts does not abort the transaction.
    if client_now is not null then
      waited := clock_timestamp() - statement_timestamp();
      if waited > interval '1 second' or attempt > 1 and waited > interval '50 milliseconds' or attempt > 10 then
        return null;
      end if;
    end if;
    at := coalesce(client_now, date_trunc('milliseconds', clock_timestamp()));
    written := pending;
    if has_custom_id then
      other_id := millrace.job_of_id(job.id);
      if other_id is not null then
        return other_id;
      end if;
    end if;

    if mode_type in ('pending', 'live', 'debounce') then
      existing := millrace.find_key(job, at, mode_type = 'live');
      if client_now is not null and (existing.running_id is null or mode -> 'rerun' = 'true')
        and millrace.needs_client(job, pending, existing, mode, at)
      then
        return null;
      end if;
      if existing.run > 0 and mode @> '{"type":"live","rerun":true,"merge":"keep"}' then
        if exists (select from millrace.carries c where c.job_id = existing.job_id) then
          perform millrace.expire_key(job, at);
          existing.running_id := existing.job_id;
          existing.job_id := null;
        end if;
      end if;
      if existing.running_id is not null and mode -> 'rerun' is distinct from 'true' then
        return existing.running_id;
      elsif existing.job_id is null then
        if existing.running_id is not null then
          written.due_at := 'infinity';
          written.reason := 'rerun';
        elsif mode_type = 'debounce' then
          written.due_at := greatest(
            pending.due_at, job.created_at + least((mode ->> 'windowMs')::float8, (mode ->> 'atMostMs')::float8) * interval '1 millisecond'
          );
        end if;
      elsif existing.expires_at <= at then
        perform millrace.expire_key(job, at);
        continue;
      elsif mode ->> 'merge' = 'independent' then
        written.sibling := job.id;
      else
        if current_setting('{{channel}}.has_cancels', true) = 'on' then
          continue when millrace.cancel_if_deferred(existing.job_id);
        end if;
        backoff_reason := null;
        if existing.reason in ('retry', 'recover') and mode -> 'keepBackoff' = 'true' and mode ->> 'due' is distinct from 'new' then
          if (select e.note from millrace.journal e where e.job_id between existing.job_id and existing.job_id order by e.job_id desc, e.id desc limit 1)
            is distinct from 'the handler was not called: this worker cannot read the job'
          then
            written.due_at := existing.due_at;
            -- merge_job clears the reason. If it sees none, repeated calls of a transaction write no further row versions.
            backoff_reason := existing.reason;
            existing.reason := null;
          end if;
        end if;
        continue when not millrace.merge_job(job, written, existing, mode, at, has_custom_id);
        if backoff_reason is not null then
          update millrace.ready r set reason = backoff_reason
          where r.kind = job.kind and r.dedup_key = job.dedup_key and r.sibling = existing.sibling and r.reason is null;
        end if;
        return existing.job_id;
      end if;
    elsif mode_type = 'record' then
      other_id := millrace.newest_job_of_key(job);
      if other_id is not null then
        return other_id;
      end if;
    elsif mode_type = 'throttle' then
      other_id := millrace.take_throttle(job, (mode ->> 'windowMs')::float8);
      continue when other_id is null and client_now is null;
      if other_id is distinct from job.id then
        return other_id;
      end if;
      written.sibling := job.id;
    elsif mode_type = 'outbox' then
      written.due_at := 'infinity';
      written.reason := 'line';
      written.sibling := job.id;
    end if;
    written.due_at := greatest(coalesce(client_now, job.created_at), written.due_at);

    -- The unique index on `ready` decides between concurrent calls. Not every caller takes the key lock, so the key is
    -- read again in the snapshot of this statement, which the trigger check_key relies on.
    with inserted as (
      insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures, reason, dedup_key, sibling)
      select
        job.id, written.queue, job.kind, written.priority, written.due_at, written.expires_at, written.lease_ms, 0, 0,
        written.reason, job.dedup_key, written.sibling
      where case mode_type
        when 'live' then written.reason = 'rerun' or written.sibling <> '' or to_json(millrace.find_key(job, at, true)) ->> 'running_id' is null
        when 'record' then millrace.newest_job_of_key(job) is null
        else true
      end
      on conflict do nothing
      returning job_id
    )
    insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options, dedup_key, input_at)
    select inserted.job_id, job.kind, written.queue, job.payload, written.priority, job.created_at, job.options, job.dedup_key,
      case when mode_type <> 'record' and written.sibling = '' then greatest(at, (
        select n.input_at + interval '1 microsecond' from millrace.jobs n
        where n.kind = job.kind and n.dedup_key = job.dedup_key and n.input_at is not null
        order by n.input_at desc
        limit 1
      )) end
    from inserted;
    continue when not found;

    if mode_type = 'record' then
      -- Under REPEATABLE READ this fails if the snapshot has missed a job of the key.
      insert into millrace.throttles (kind, dedup_key, until, job_id)
      values (job.kind, job.dedup_key, job.created_at + coalesce((mode ->> 'throttleMs')::float8, 3600000) * interval '1 millisecond', job.id)
      on conflict (kind, dedup_key) do update set until = excluded.until, job_id = excluded.job_id;
    elsif mode_type = 'outbox' then
      insert into millrace.outbox_inbox (job_id, kind, key, due_at, halts)
      values (job.id, job.kind, job.dedup_key, greatest(job.created_at, pending.due_at), mode -> 'halts' = 'true');
    end if;
    if client_now is not null then
      ignored := millrace.announce_for_client(
        written.queue, written.due_at, written.reason, (mode -> 'mayDefer')::boolean, (mode ->> 'hintUntil')::timestamptz
      );
      return job.id;
    end if;
    if written.expires_at <= written.due_at and written.reason is null then
      raise warning 'millrace: a job of kind % expires before it is due, so it will not run', quote_literal(job.kind);
    end if;
    ignored := millrace.announce_job(written.queue, written.due_at, written.reason);
    return job.id;
  end loop;

  raise serialization_failure using
    message = format('millrace: jobs of kind %L with key %L changed 1000 times during one call', job.kind, job.dedup_key),
    hint = 'Try again.';
end
$body$;

create or replace function millrace.merge_job(
  job record, pending record, before record, mode jsonb, at timestamptz, has_custom_id boolean
) returns boolean
language plpgsql
as $body$
declare
  decision constant text := mode ->> 'merge';
  is_client constant boolean := mode -> 'now' is not null;
  after record := before;
  old_options text;
  first_call_at timestamptz;
  is_rerun boolean;
  is_repeated boolean;
  step_ms numeric;
  rounding interval := '0';
  ignored text;
begin
  if decision = 'keep' and is_client then
    -- Like merge_into_keys, this writes a new version, which concurrent calls detect.
    update millrace.ready r set run = r.run where r.ctid = before.ctid and r.xmin = before.xmin;
    if not found then
      return false;
    end if;
  elsif decision = 'keep' or has_custom_id then
    perform from millrace.ready r where r.ctid = before.ctid and r.xmin = before.xmin for no key update;
    -- A call with the same id may have been merged during the wait.
    if not found or has_custom_id and millrace.job_of_id(job.id) is not null then
      return false;
    end if;
  end if;

  if decision = 'replace' then
    if before.reason = 'rerun' or mode ->> 'atMostMs' is not null then
      select j.options::text, j.created_at into old_options, first_call_at from millrace.jobs j where j.id = before.job_id;
      is_rerun := before.reason = 'rerun'
        and (old_options like '%"isReplacing":true%' and old_options not like '%"isExclusive":true%') is not true;
    end if;

    -- The row needs a new version, so that a claim with an older snapshot does not run the old input. One per transaction
    -- is enough. Further versions cannot be pruned before the commit, and each later call would read them all. So a repeated
    -- call rounds the clock up, to a step that grows with the age of the transaction.
    is_repeated := not is_client
      and (before.xmin = pg_current_xact_id()::xid or age(before.xmin) < 0 and millrace.is_own_write(before.xmin));
    if is_repeated and (mode ->> 'type' = 'debounce' or mode -> 'hasRelativeExpiry' is not null) then
      step_ms := least(1000, 10 ^ floor(log(greatest(1, date_part('epoch', at - now()) * 1000))));
      rounding := (step_ms - 1 - (extract(epoch from job.created_at) * 1000)::bigint % step_ms) * interval '1 millisecond';
      if mode -> 'hasRelativeExpiry' is not null then
        pending.expires_at := pending.expires_at + rounding;
      -- Rounding must not postpone a job past its expiry.
      elsif pending.expires_at <= job.created_at + rounding + (mode ->> 'windowMs')::float8 * interval '1 millisecond' then
        rounding := '0';
      end if;
    end if;

    after.queue := pending.queue;
    after.lease_ms := pending.lease_ms;
    after.priority := least(before.priority, pending.priority);
    if before.expires_at is not null then
      after.expires_at := case when pending.expires_at is not null then greatest(before.expires_at, pending.expires_at) end;
    end if;
    after.failures := 0;
    if is_rerun then
      job.options := replace(job.options::text, '"isReplacing":true}', '"isReplacing":true,"isExclusive":true}')::json;
    elsif mode ->> 'type' = 'debounce' then
      after.reason := null;
      after.due_at := greatest(pending.due_at, least(
        first_call_at + (mode ->> 'atMostMs')::float8 * interval '1 millisecond',
        job.created_at + rounding + (mode ->> 'windowMs')::float8 * interval '1 millisecond'
      ));
    elsif mode ->> 'due' = 'new' then
      after.reason := null;
      after.due_at := greatest(case when is_repeated then least(at, before.due_at) else at end, pending.due_at);
    -- A job that is held until an older one has started counts as due.
    elsif before.reason is distinct from 'rerun' then
      after.reason := null;
      after.due_at := least(before.due_at, greatest(at, pending.due_at));
    end if;

    if not is_repeated or after is distinct from before then
      update millrace.ready r
      set queue = after.queue, priority = after.priority, lease_ms = after.lease_ms, due_at = after.due_at,
        expires_at = after.expires_at, failures = 0, reason = after.reason
      where r.ctid = before.ctid and r.xmin = before.xmin;
      if not found then
        return false;
      end if;
    end if;
    -- If this transaction wrote the newest input, no indexed column has to change. This index has the last version first.
    if is_repeated then
      update millrace.jobs j
      set payload = job.payload, queue = after.queue, priority = after.priority, options = job.options,
        overtaken_by = null, is_retried_by_id = null
      where (j.id = before.job_id and (j.xmin = before.xmin or millrace.is_own_write(j.xmin))) is true and j.ctid = (
        select n.ctid from millrace.jobs n
        where n.kind = job.kind and n.dedup_key = job.dedup_key and n.input_at is not null
        order by n.input_at desc, n.id desc
        limit 1
      );
    end if;
    if not (is_repeated and found) then
      update millrace.jobs j
      set payload = job.payload, queue = after.queue, priority = after.priority, options = job.options,
        overtaken_by = null, is_retried_by_id = null,
        input_at = greatest(at, (
          select n.input_at + interval '1 microsecond' from millrace.jobs n
          where n.kind = job.kind and n.dedup_key = job.dedup_key and n.input_at is not null
          order by n.input_at desc
          limit 1
        ))
      where j.id = before.job_id;
      if not found then
        raise data_corrupted using
          message = format('millrace: job %s has this dedup key, but no row in jobs', before.job_id),
          hint = 'Delete its row in ready.';
      end if;
    end if;
    if before.run > 0 then
      update millrace.steps s set until = least(s.until, after.due_at), failures = 0
      where s.job_id = before.job_id and (s.outcome = 'waiting' and s.failures > 0) is true;
    end if;
  end if;

  -- Saved follow-ups count only together with the carry.
  with uncarried as (
    delete from millrace.carries c where c.job_id = before.job_id and decision = 'replace'
  )
  insert into millrace.journal (job_id, at, outcome, run, failures, due_at, decision, asked_id)
  values (after.job_id, job.created_at, 'merged', after.run, after.failures, after.due_at, decision, job.id);
  -- Claims have skipped the locked row.
  if is_client then
    ignored := millrace.announce_for_client(
      after.queue, after.due_at, null, (mode -> 'mayDefer')::boolean, (mode ->> 'hintUntil')::timestamptz
    );
  else
    ignored := millrace.announce_job(after.queue, after.due_at, null);
  end if;
  return true;
end
$body$;

-- Like insert_keyed_jobs, it now accepts options that contain U+0000.
create or replace function millrace.prune_time(of_id text, state text, at timestamptz) returns timestamptz
language plpgsql stable
as $body$
declare
  keep constant text := (select millrace.readable(j.options) -> 'keep' -> state from millrace.jobs j where j.id = of_id);
  default_ms constant float8 := case state when 'dead' then 2592000000 else 604800000 end;
begin
  return case when keep is distinct from 'null' then
    at + greatest(60000, coalesce(substring(keep from '^[0-9]{1,13}$')::float8, default_ms)) * interval '1 millisecond'
  end;
end
$body$;

-- As in migration 75. The functions run with the privileges of the caller, so this grants no access to any table.
grant execute on function
  millrace.write_keyed_job, millrace.needs_client, millrace.write_job, millrace.merge_job, millrace.find_key, millrace.expire_key,
  millrace.prune_time, millrace.readable, millrace.take_throttle, millrace.newest_job_of_key, millrace.is_own_write to public;
