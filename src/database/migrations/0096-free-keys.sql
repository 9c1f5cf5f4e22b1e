-- compatible-from: 86
--
-- A job with a free dedup key skips the work that only duplicates need. PL/pgSQL prepares an expression again in each
-- transaction that reaches it, so a nested `if` saves more than a longer condition.

-- The arguments are text, because the call is not prepared: the server would parse and plan each cast in it every time.
create or replace function millrace.enqueue_keyed_job(
  p_job text, p_payload text, p_mode text, p_now text, p_asked_at text, p_may_defer boolean, p_hint_until text,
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
  fields constant jsonb := p_job::jsonb;
  mode constant jsonb := p_mode::jsonb;
  job millrace.jobs;
  pending millrace.ready;
begin
  -- jsonb_populate_record would look up the type of every column in each call.
  job.id := fields ->> 'id';
  job.kind := fields ->> 'kind';
  job.dedup_key := fields ->> 'dedup_key';
  job.payload := p_payload::json;
  job.options := (fields ->> 'options')::json;
  job.created_at := p_asked_at::timestamptz;
  pending.queue := fields ->> 'queue';
  pending.priority := (fields -> 'priority')::smallint;
  pending.lease_ms := (fields -> 'lease_ms')::bigint;
  if fields ?| '{due_at,delay_ms}' then
    pending.due_at := greatest((fields ->> 'due_at')::timestamptz, job.created_at + (fields -> 'delay_ms')::float8 * interval '1 millisecond');
  end if;
  if fields ?| '{expires_at,expires_after_ms}' then
    pending.expires_at := coalesce(
      (fields ->> 'expires_at')::timestamptz, job.created_at + (fields -> 'expires_after_ms')::float8 * interval '1 millisecond'
    );
  end if;
  pending.sibling := '';
  job_id := millrace.write_job(
    job, pending, mode || jsonb_build_object('now', p_now, 'mayDefer', p_may_defer, 'hintUntil', p_hint_until), false
  );
  is_replaced := false;
  if job_id <> job.id then
    is_replaced := (mode ->> 'merge' = 'replace') is true;
    -- The other job may be running. Then nothing was merged.
    if is_replaced and mode @> '{"type":"live","rerun":false}' then
      is_replaced := exists (select from millrace.journal e where e.asked_id = job.id);
    end if;
  end if;
end
$body$;

comment on function millrace.enqueue_keyed_job is 'Internal. Inserts or merges a job for a client. Returns no id if the client has to decide.';
comment on function millrace.write_keyed_job is 'Internal. Only clients of 0.7.0 call it. It stays until the next release.';

grant execute on function millrace.enqueue_keyed_job to public;

create or replace function millrace.write_job(job record, pending record, mode jsonb, has_custom_id boolean) returns text
language plpgsql
as $body$
declare
  mode_type constant text := mode ->> 'type';
  client_now constant timestamptz := (mode ->> 'now')::timestamptz;
  is_within_group constant boolean := (job.options::text like '%"isWithinGroup":%') is true;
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
        perform millrace.check_id_kind(job.id, other_id, job.kind);
        return other_id;
      end if;
    end if;

    if mode_type in ('pending', 'live', 'debounce') then
      existing := millrace.find_key(job, at, mode_type = 'live' or is_within_group);
      if is_within_group then
        -- An independent job is mixed up with another only if that is running, and stands in for it.
        if mode ->> 'merge' <> 'independent' or mode_type = 'live' and mode -> 'rerun' is distinct from 'true' then
          if not millrace.check_group(job, pending.queue, existing.running_id, mode) then
            return null;
          end if;
        end if;
        if mode ->> 'merge' <> 'independent' and (existing.expires_at <= at) is not true then
          if not millrace.check_group(job, pending.queue, existing.job_id, mode) then
            return null;
          end if;
        end if;
        existing.running_id := case when mode_type = 'live' then existing.running_id end;
      end if;
      if existing.has_pending or existing.running_id is not null then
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
        return case when not is_within_group or millrace.check_group(job, pending.queue, other_id, mode) then other_id end;
      end if;
    elsif mode_type = 'throttle' then
      other_id := millrace.take_throttle(job, (mode ->> 'windowMs')::float8);
      continue when other_id is null and client_now is null;
      if other_id is distinct from job.id then
        return case when not is_within_group or millrace.check_group(job, pending.queue, other_id, mode) then other_id end;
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

create or replace function millrace.find_key(job record, at timestamptz, is_live boolean) returns record
language plpgsql stable
as $body$
declare
  existing record;
  candidate record;
  chosen_sibling text;
  workflow_id text;
begin
  select r.ctid, r.xmin, r.job_id, r.sibling, r.queue, r.priority, r.lease_ms, r.due_at, r.expires_at, r.run, r.failures, r.reason,
    null::text as running_id, true as has_pending
  into existing
  from millrace.ready r
  where r.kind = job.kind and r.dedup_key = job.dedup_key
  order by r.sibling
  limit 1;

  if existing.sibling > '' or is_live and existing.expires_at <= at then
    for candidate in
      select c.job_id, c.sibling, c.run, c.run > 0 and (
        select true from millrace.steps s where s.job_id = c.job_id and (s.outcome <> 'waiting' or s.failures is null) limit 1
      ) as has_steps
      from (
        select r.* from millrace.ready r
        where r.kind = job.kind and r.dedup_key = job.dedup_key and r.sibling = (
          select n.id from millrace.jobs n
          where n.kind = job.kind and n.dedup_key = job.dedup_key and n.input_at is not null
          order by n.input_at desc, n.id desc
          limit 1
        )
        union all
        (select r.* from millrace.ready r where r.kind = job.kind and r.dedup_key = job.dedup_key order by r.sibling desc)
      ) c
      where (c.expires_at <= at) is not true and c.reason is distinct from 'line'
    loop
      if candidate.has_steps then
        workflow_id := least(workflow_id, candidate.job_id);
      elsif chosen_sibling is null then
        chosen_sibling := candidate.sibling;
        exit when not is_live or candidate.run = 0 and workflow_id is null;
      end if;
    end loop;
    -- Without a candidate this finds only an expired job, which the caller ends.
    select r.ctid, r.xmin, r.job_id, r.sibling, r.queue, r.priority, r.lease_ms, r.due_at, r.expires_at, r.run, r.failures, r.reason,
      null::text as running_id, true as has_pending
    into existing
    from millrace.ready r
    where r.kind = job.kind and r.dedup_key = job.dedup_key and r.sibling = coalesce(chosen_sibling, '');
    -- The key is not free, even if no job was chosen.
    existing.has_pending := true;
  end if;

  if is_live then
    select coalesce(min(of_key.job_id), workflow_id) into existing.running_id
    from (
      select l.job_id from millrace.leases l
      where l.kind = job.kind and l.dedup_key = job.dedup_key and l.cancel_requested_at is null
      offset 0
    ) of_key;
  end if;
  return existing;
end
$body$;
