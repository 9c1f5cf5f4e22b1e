-- Writes one job, with the locks and the input order of src/jobs/dedup (ADR 44, 46 and 48). `job` and `pending` are the new
-- rows of `jobs` and `ready`. `mode` is null without a key. Returns the id of the job that does the work.
--
-- It and its helpers run with the planner settings of the caller. They assign to `ignored`, because `perform` would start
-- the executor. PL/pgSQL prepares an expression again in each transaction that reaches it, so a nested `if` saves more than
-- a longer condition.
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
  asked_mode jsonb;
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
      -- Under `live` without `rerun`, a workflow keeps its input once its first step has begun. A client decides that itself.
      if existing.run > 0 or asked_mode is not null then
        mode := coalesce(asked_mode, mode);
        if mode_type = 'live' and mode -> 'rerun' is distinct from 'true' and client_now is null then
          if exists (select from millrace.steps s where s.job_id = existing.job_id) then
            asked_mode := mode;
            mode := mode || '{"merge":"keep"}';
          end if;
        end if;
      end if;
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

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.write_job to public;

comment on function millrace.write_job is 'Internal. Inserts a job, or merges it into the job that has its dedup key.';
