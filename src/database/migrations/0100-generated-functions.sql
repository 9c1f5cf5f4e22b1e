-- compatible-from: 96
--
-- Generated from src/database/functions by `npm run generate`; do not edit.

-- Statements search the text of the options, so it has the field order of the client, and no spaces.
-- Besides the settings, the argument may have `halts`, from the declaration of an outbox.
create or replace function millrace.policy_fields(settings jsonb) returns text
language plpgsql stable
as $body$
declare
  backoff text;
  keep text;
begin
  if not jsonb_exists_any(settings, '{failures,backoff}') then
    settings := settings || case when settings -> 'halts' = 'true' then '{"failures":600}'::jsonb else '{"failures":50}' end;
    backoff := '"capMs":600000';
  elsif settings -> 'backoff' is not null then
    backoff := concat_ws(',',
      '"type":' || nullif((settings #> '{backoff,type}')::text, '"exponential"'),
      '"baseMs":' || nullif(settings #>> '{backoff,baseMs}', '1000'),
      '"factor":' || nullif(settings #>> '{backoff,factor}', '2'),
      '"capMs":' || nullif(settings #>> '{backoff,capMs}', '3600000'),
      '"jitter":' || nullif(settings #>> '{backoff,jitter}', '0.5')
    );
  end if;
  if jsonb_exists_any(settings, '{keepCompleted,keepCancelled,keepDead}') then
    keep := concat_ws(',',
      '"completed":' || nullif((settings -> 'keepCompleted')::text, '604800000'),
      '"cancelled":' || nullif((settings -> 'keepCancelled')::text, '604800000'),
      '"dead":' || nullif((settings -> 'keepDead')::text, '2592000000')
    );
  end if;
  return nullif(concat_ws(',',
    '"failures":' || nullif(settings ->> 'failures', '10'),
    '"crashes":' || (settings ->> 'crashes'),
    '"leaseMs":' || nullif(settings ->> 'leaseMs', '60000'),
    '"timeoutMs":' || (settings ->> 'timeoutMs'),
    '"backoff":{' || nullif(backoff, '') || '}',
    '"keep":{' || nullif(keep, '') || '}',
    '"cost":' || nullif(settings ->> 'cost', '1')
  ), '');
end
$body$;

comment on function millrace.policy_fields is 'Internal. The fields of jobs.options for these settings, or null.';

-- Writes what the statement cancel_jobs does.
create or replace function millrace.apply_cancel(of_id text, by_whom text, for_reason text, may_lock_lease boolean) returns text
language plpgsql
set enable_seqscan = off
as $body$
declare
  now_ms constant timestamptz := date_trunc('milliseconds', clock_timestamp());
  deleted record;
  due timestamptz;
  lease_holder text;
begin
  -- A claim or a settlement may move the job between two statements, and an update changes its ctid.
  for attempt in 1 .. 1000 loop
    delete from millrace.ready r
    where r.ctid = (select w.ctid from millrace.ready w, (values (1), (2)) twice where w.job_id = any (array[of_id]) and w.job_id between of_id and of_id order by w.job_id limit 1)
    returning r.kind, r.queue, r.run, r.failures, r.reason, r.due_at into deleted;
    if found then
      due := case deleted.reason
        when 'line' then (select l.due_at from millrace.outbox_line l where l.job_id = of_id)
        when 'suspend' then null
        when 'rerun' then null
        else deleted.due_at
      end;
      insert into millrace.finished (job_id, state, kind, queue, run, failures, finished_at, prune_at, decided_by, why, was_due_at)
      values (
        of_id, 'cancelled', deleted.kind, deleted.queue, deleted.run, deleted.failures, now_ms, millrace.prune_time(of_id, 'cancelled', now_ms),
        by_whom, for_reason, case when due > now_ms then due end
      )
      on conflict (job_id) do nothing;
      perform millrace.require_trigger(f.tableoid, 'finished_hook') from millrace.finished f, millrace.jobs j
      where f.job_id = of_id and f.hook_id is null and j.id = of_id and millrace.readable(j.options) -> 'whenCancelled' is not null;
      return 'pending';
    end if;

    if may_lock_lease then
      update millrace.leases l
      set
        cancel_requested_at = coalesce(l.cancel_requested_at, now_ms),
        cancel_by = case when l.cancel_requested_at is null then by_whom else l.cancel_by end,
        cancel_why = case when l.cancel_requested_at is null then for_reason else l.cancel_why end
      where l.job_id = of_id
      returning l.worker into lease_holder;
      if found then
        perform millrace.send_hint('cancel ' || lease_holder) where pg_notification_queue_usage() < 0.5;
        return 'running';
      end if;
    elsif (select true from millrace.leases l where l.job_id = of_id) then
      return 'running';
    end if;

    perform from millrace.leases l where l.job_id = of_id
    union all (select from millrace.ready r, (values (1), (2)) twice where r.job_id = any (array[of_id]) and r.job_id between of_id and of_id order by r.job_id limit 1);
    if not found then
      return null;
    end if;
  end loop;
  raise serialization_failure using message = format('millrace: job %s kept changing while it was cancelled. Try again.', of_id);
end
$body$;

comment on function millrace.apply_cancel is 'Internal: cancels one job for `cancel_job`.';

-- Security definer: a role that calls `enqueue` may read only the ids of jobs. So the error does not name the other kind.
create or replace function millrace.check_id_kind(asked_id text, found_id text, asked_kind text) returns void
language plpgsql stable security definer
set search_path = pg_catalog, pg_temp
set enable_seqscan = off
as $body$
begin
  if (select j.kind from millrace.jobs j where j.id = found_id) <> asked_kind then
    perform millrace.reject_argument('id', asked_id,
      'A job of another kind was enqueued with this id. Give each job its own id, or pass the value to add_job as dedup_key with dedup_scope => ''record'' and keep.completed, because each kind has its own keys.');
  end if;
end
$body$;

-- Roles that may call `enqueue` must not need a new grant.
grant execute on function millrace.check_id_kind to public;

comment on function millrace.check_id_kind is 'Internal. Raises an error if a repeated id belongs to a job of another kind.';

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

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.needs_client to public;

comment on function millrace.needs_client is
  'Internal. Whether write_job leaves the decision about a dedup key to the client.';

-- `before` is the result of find_key, and `pending.due_at` the time that the call asked for. Returns false if the row has
-- changed since. A call that has waited for the row then holds its lock, so its next attempt succeeds.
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
      -- A debounce with a rerun postpones a held job. Its next claim holds it again if necessary.
      is_rerun := before.reason = 'rerun' and old_options like '%"isExclusive":true%' and not mode @> '{"type":"debounce","rerun":true}';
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
    if mode ->> 'due' = 'new' then
      after.expires_at := pending.expires_at;
    elsif before.expires_at is not null then
      after.expires_at := case when pending.expires_at is not null then greatest(before.expires_at, pending.expires_at) end;
    end if;
    after.failures := 0;
    if is_rerun then
      job.options := replace(job.options::text, '"isReplacing":true}', '"isReplacing":true,"isExclusive":true}')::json;
    elsif before.due_at = 'infinity' and coalesce(before.reason, '') not in ('suspend', 'rerun', 'line') then
      -- A refused job takes the input, but keeps waiting.
      null;
    elsif mode ->> 'type' = 'debounce' then
      after.reason := null;
      after.due_at := greatest(pending.due_at, least(
        first_call_at + (mode ->> 'atMostMs')::float8 * interval '1 millisecond',
        job.created_at + rounding + (mode ->> 'windowMs')::float8 * interval '1 millisecond'
      ));
    elsif mode ->> 'due' = 'new' then
      after.reason := null;
      after.due_at := greatest(case when is_repeated then least(at, before.due_at) else at end, pending.due_at);
    -- A job that is held until a run of its key has ended counts as due.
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
    -- A merge adds no `lacksScope`, because a workflow that was stored without it must finish.
    -- If this transaction wrote the newest input, no indexed column has to change. This index has the last version first.
    if is_repeated then
      update millrace.jobs j
      set payload = job.payload, queue = after.queue, priority = after.priority,
        options = case when j.options::text like '%"lacksScope":true%' then job.options::text else replace(job.options::text, '"lacksScope":true', '"lacksScope":false') end::json,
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
      set payload = job.payload, queue = after.queue, priority = after.priority,
        options = case when j.options::text like '%"lacksScope":true%' then job.options::text else replace(job.options::text, '"lacksScope":true', '"lacksScope":false') end::json,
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

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.merge_job to public;

comment on function millrace.merge_job is 'Internal. Replaces or keeps the pending job of a dedup key.';

-- The range leaves jobs_key as the only index with this order. Only a drain of the test kit sets `isKeyFree` (ADR 88).
create or replace function millrace.newest_job_of_key(job record) returns text
language plpgsql stable
as $body$
begin
  return (
    select j.id from millrace.jobs j
    where j.kind = job.kind and j.dedup_key between job.dedup_key and job.dedup_key
      and (j.options::text like '%"isKeyFree":%') is not true
    order by j.dedup_key desc, j.id desc
    limit 1
  );
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.newest_job_of_key to public;

comment on function millrace.newest_job_of_key is 'Internal. The newest job of a dedup key, in any state.';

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

-- Enqueues a job as its kind declares (ADR 48). Without retry.failures and retry.backoff, the job stores the default of
-- both, because an absent field means ten failures and one hour (ADR 79).
--
-- The payload is polymorphic, because an untyped literal or parameter would be ambiguous between overloads for json and jsonb.
-- The settings keep the plans that a session made on empty tables right for large ones (ADR 5). Text arguments are copied to
-- variables with collation "C" before they are compared, because they have the collation of the caller's columns.
create or replace function millrace.add_job(
  kind text,
  payload anycompatible default 'null'::json,
  queue text default null,
  due_at timestamptz default null,
  priority integer default null,
  group_name text default null,
  cost integer default null,
  failures integer default null,
  dedup_key text default null,
  dedup_scope text default null,
  on_duplicate text default null,
  dedup_due text default null,
  expires_at timestamptz default null,
  options jsonb default null,
  id text default null
) returns text
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set enable_sort = off
set plan_cache_mode = force_generic_plan
as $body$
declare
  called_at constant timestamptz := clock_timestamp();
  job millrace.jobs;
  pending millrace.ready;
  declared jsonb;
  settings jsonb;
  passed jsonb := '{}';
  of_call record;
  omitted jsonb;
  missing record;
  mode jsonb;
  fields text;
  chosen_field text;
  key_fields text;
begin
  job.kind := kind;
  job.dedup_key := dedup_key;
  job.created_at := date_trunc('milliseconds', called_at);
  job.id := coalesce(id, millrace.new_job_id(called_at));
  pending.queue := queue;
  if payload is null then
    raise null_value_not_allowed using message = 'millrace: payload is NULL', hint = 'Pass the JSON value ''null'' for none.';
  elsif pg_typeof(payload) <> all ('{json,jsonb,text,varchar}'::regtype[]) then
    perform millrace.reject_argument('type of payload', pg_typeof(payload)::text, 'Pass json or jsonb, for example with to_json().');
  end if;
  job.payload := payload::json;

  select k.declaration, (
    select millrace.read_defaults(q.defaults) from millrace.queues q
    where q.queue = coalesce(pending.queue, k.declaration -> 'settings' ->> 'queue', 'default')
  )
  into declared, settings
  from millrace.kinds k
  where k.kind = job.kind;
  if not found then
    job.kind := millrace.checked_name('kind', job.kind);
    if queue is null then
      raise undefined_object using
        message = format('millrace: no worker has published the kind %L', kind),
        hint = 'Check the name with `millrace kinds`, or start a worker that handles it and is newer than 0.2.0. To enqueue without its options, pass queue.';
    end if;
    -- The call had to pass the queue, so it does not count as chosen.
    declared := '{"settings":{},"computed":["queue"],"merge":"replace"}';
    select millrace.read_defaults(q.defaults) into settings from millrace.queues q where q.queue = pending.queue;
  end if;
  if declared -> 'hasInput' = 'false' and json_typeof(job.payload) <> 'null' then
    perform millrace.reject_argument('payload', job.payload::text, format('Kind %L takes no input. Pass none, or declare an input in defineJob().', kind));
  end if;

  -- The options of the call win over those of the kind, and those over the defaults of the queue.
  settings := coalesce(settings, '{}') || (declared -> 'settings');
  if num_nonnulls(queue, group_name, cost, priority, failures, options) > 0 then
    if options is not null then
      if (case jsonb_typeof(options) when 'object' then options - '{retry,lease,timeout,expires,keep}'::text[] <> '{}' else true end) then
        perform millrace.reject_argument('options', options::text, 'Pass an object with retry, lease, timeout, expires or keep. Other options are arguments.');
      end if;
      passed := options;
    end if;
    if failures is not null then
      passed := jsonb_set(passed, '{retry}', coalesce(nullif(passed -> 'retry', 'null'), '{}') || jsonb_build_object('failures', failures));
    end if;
    passed := passed || jsonb_strip_nulls(jsonb_build_object('queue', queue, 'group', group_name, 'cost', cost, 'priority', priority));
    of_call := millrace.read_call(passed, declared -> 'computed');
    settings := settings || of_call.settings;
    chosen_field := of_call.chosen_field;
    -- `failures` does not replace a retry function, which may also limit crashes.
    if options -> 'retry' is null then
      passed := passed - 'retry';
    end if;
    if priority = 5 and declared #> '{settings,priority}' <> '5' then
      chosen_field := coalesce(rtrim(chosen_field, ']') || ',', '"chosen":[') || '"priority"]';
    end if;
  end if;
  if num_nonnulls(id, due_at, expires_at) > 0 then
    if job.id !~ '^[0-7][0-9A-HJKMNP-TV-Z]{25}$' then
      perform millrace.reject_argument('id', id, 'Pass a ULID: 26 characters, in upper case. Omit it to get a new one.');
    elsif due_at > '275760-09-13 00:00Z' then
      perform millrace.reject_argument('due_at', due_at::text, 'Pass a finite time that a JavaScript Date can hold.');
    elsif expires_at > '275760-09-13 00:00Z' or not isfinite(expires_at) then
      perform millrace.reject_argument('expires_at', expires_at::text, 'Pass a finite time that a JavaScript Date can hold.');
    elsif expires_at is not null then
      passed := passed || '{"expires":null}';
      pending.expires_at := date_trunc('milliseconds', expires_at);
    end if;
    pending.due_at := date_trunc('milliseconds', due_at);
  end if;

  omitted := (declared -> 'computed') - case when dedup_key is null then '' else 'dedup' end;
  while omitted <> '[]' loop
    if jsonb_exists(passed, omitted ->> 0) then
      omitted := omitted - 0;
      continue;
    end if;
    select string_agg(name, ', ') as names, string_agg(case
      when name = 'dedup' then 'dedup_key ('''' for no key)'
      when name = 'group' then 'group_name ('''' for no group)'
      when name in ('queue', 'cost', 'priority') then name
      when name = 'retry' then 'options => ''{"retry": ...}'' with all that the function returns (failures alone is not enough)'
      else format('options => ''{"%s": ...}'' (null for the default)', name)
    end, ', ') as arguments
    into missing
    from jsonb_array_elements_text(omitted) name
    where passed -> name is null;
    raise invalid_parameter_value using
      message = format('millrace: kind %L computes %s from its input, and the call passes no value', kind, missing.names),
      hint = format('SQL cannot call the function. Pass %s.', missing.arguments);
  end loop;

  job.dedup_key := coalesce(nullif(job.dedup_key, ''), declared #>> '{dedup,key}');
  if octet_length(job.dedup_key) > 1000 then
    perform millrace.reject_argument('dedup_key', dedup_key, 'Pass at most 1000 bytes.');
  end if;
  mode := jsonb_set(coalesce(declared #> '{dedup,mode}', '{"type":"pending","lacksScope":true}'), '{merge}', declared -> 'merge');
  if num_nonnulls(dedup_scope, on_duplicate, dedup_due) > 0 then
    if declared -> 'outbox' is not null then
      perform millrace.reject_argument('kind', kind, 'The messages of an outbox are never merged. Remove dedup_scope, on_duplicate and dedup_due.');
    elsif num_nonnulls(dedup_key, job.dedup_key) = 0 then
      perform millrace.reject_argument('dedup_key', null, 'The kind has no key either. Pass one, or remove dedup_scope, on_duplicate and dedup_due.');
    elsif mode ->> 'type' = 'throttle' then
      -- Scope record writes the same row of `throttles`, which must not throttle the kind for longer than its window.
      mode := jsonb_set(mode, '{throttleMs}', mode -> 'windowMs');
    end if;
    mode := millrace.read_dedup(mode, dedup_scope collate "C", on_duplicate, dedup_due);
  end if;
  if job.dedup_key is null then
    mode := null;
  elsif declared -> 'outbox' is not null then
    mode := declared -> 'outbox' || '{"type":"outbox"}';
    key_fields := '"key":' || to_json(job.dedup_key)::text;
  elsif mode ->> 'type' = 'debounce' then
    mode := mode || '{"merge":"replace"}';
    key_fields := '"isReplacing":true' || case when mode -> 'rerun' = 'true' then ',"isExclusive":true' else '' end;
  elsif mode ->> 'type' in ('pending', 'live') then
    if mode ->> 'merge' = 'replace' then
      key_fields := '"isReplacing":true';
      if due_at is not null and mode ->> 'due' is null then
        perform millrace.reject_argument('due_at', due_at::text,
          'A waiting job with the same key would get this payload, so name its due time. With dedup_due => ''earlier'' it keeps the earlier of the two times, and this payload may run before due_at. With dedup_due => ''new'' it moves to due_at, even if it is due now. To run both jobs, pass either value, and give them different keys.');
      end if;
    elsif mode ->> 'merge' = 'function' then
      raise feature_not_supported using
        message = format('millrace: kind %L has a merge function, which SQL cannot call', kind),
        hint = 'Enqueue it from TypeScript, or pass on_duplicate => ''independent'' to run both jobs. ''replace'' and ''keep'' drop one input.';
    end if;
    if mode ->> 'type' = 'live' then
      key_fields := concat_ws(',', key_fields, '"isExclusive":true');
    end if;
  end if;
  if mode -> 'lacksScope' = 'true' and dedup_scope is null and mode ->> 'merge' <> 'independent' then
    if declared -> 'isWorkflow' = 'true' and mode ->> 'type' = 'debounce' then
      perform millrace.reject_argument('dedup_scope', null, format(
        'Kind %L is a workflow, so its key needs a scope. Name one beside debounce in defineJob(): ''live'' with rerun to wait for the earlier workflow of the key, or ''pending'' to start a second one.', kind
      ));
    elsif declared -> 'isWorkflow' = 'true' then
      perform millrace.reject_argument('dedup_scope', null, format(
        'Kind %L is a workflow, so its key needs a scope. Name one in defineJob(), or pass ''record'' with keep.completed for work that must happen once, ''live'' to ignore a call while the workflow is open, or ''pending'' to start a second one.', kind
      ));
    end if;
    key_fields := concat_ws(',', '"lacksScope":true', key_fields);
  end if;

  -- A key with scope record ends with its record, so the kind or the call must say when (ADR 88). A worker of 0.8.0 may have
  -- published that scope without keep. Its callers cannot correct the kind, so their jobs get the defaults.
  if dedup_scope = 'record' or declared #>> '{dedup,mode,type}' = 'record' then
    if declared #> '{settings,keepCompleted}' is not null or passed #>> '{keep,completed}' is not null then
      -- The states that both leave out last at least as long. A JSON null means forever.
      if declared #> '{settings,keepCancelled}' is null and passed #>> '{keep,cancelled}' is null and (
        settings -> 'keepCompleted' = 'null' or nullif(coalesce(settings -> 'keepCancelled', '604800000'), 'null') < settings -> 'keepCompleted'
      ) then
        settings := jsonb_set(settings, '{keepCancelled}', settings -> 'keepCompleted');
      end if;
      if declared #> '{settings,keepDead}' is null and passed #>> '{keep,dead}' is null and (
        settings -> 'keepCompleted' = 'null' or nullif(coalesce(settings -> 'keepDead', '2592000000'), 'null') < settings -> 'keepCompleted'
      ) then
        settings := jsonb_set(settings, '{keepDead}', settings -> 'keepCompleted');
      end if;
    elsif mode ->> 'type' = 'record'
      and (declared #>> '{dedup,mode,type}' is distinct from 'record' or jsonb_exists(declared -> 'computed', 'keep'))
    then
      perform millrace.reject_argument('keep.completed', null,
        'A key with scope record ends when the record of its job is deleted. How late can a duplicate come? Name that period in defineJob(), or pass options => ''{"keep": {"completed": "90d"}}'', or "forever".');
    end if;
  end if;

  -- A `dedup` that 0.7.0 has published has no acrossGroups, and applies across groups.
  if settings -> 'group' is not null and mode ->> 'type' <> 'outbox' and (declared -> 'dedup' is null or mode -> 'acrossGroups' = 'false') then
    key_fields := concat_ws(',', '"isWithinGroup":true', key_fields);
  end if;

  if settings - '{queue,group,priority}'::text[] <> '{}' or declared -> 'outbox' -> 'halts' = 'true' then
    fields := millrace.policy_fields(settings || coalesce(declared -> 'outbox', '{}'));
    if expires_at is null and settings ->> 'expiresAfterMs' is not null then
      if greatest(
        extract(epoch from pending.due_at - job.created_at) * 1000,
        case when mode ->> 'type' = 'debounce' then least((mode ->> 'windowMs')::numeric, (mode ->> 'atMostMs')::numeric) end
      ) >= (settings ->> 'expiresAfterMs')::numeric then
        perform millrace.reject_argument('expires', (settings ->> 'expiresAfterMs') || 'ms',
          'It counts from this call and ends before the job is due, so the job would never run. Raise expires in options, the kind or the defaults of the queue, pass expires_at, or make the job due earlier.');
      end if;
      mode := mode || '{"hasRelativeExpiry":true}';
    end if;
    pending.expires_at := coalesce(
      pending.expires_at,
      to_timestamp((settings ->> 'expiresAt')::float8 / 1000),
      job.created_at + (settings ->> 'expiresAfterMs')::float8 * interval '1 millisecond'
    );
  else
    -- What policy_fields would return, without the cost of the call.
    fields := '"failures":50,"backoff":{"capMs":600000}';
  end if;
  if declared -> 'hooks' <> '[]' then
    fields := concat_ws(',', fields, millrace.hook_fields(declared));
  end if;
  job.options := nullif('{' || concat_ws(',', fields, chosen_field, key_fields) || '}', '{}')::json;
  pending.queue := coalesce(settings ->> 'queue', 'default');
  if settings -> 'group' is not null then
    if strpos(pending.queue, E'\x1F') > 0 then
      perform millrace.reject_argument('queue', pending.queue, 'A queue with groups cannot contain U+001F. Rename it.');
    end if;
    pending.queue := pending.queue || E'\x1F' || (settings ->> 'group');
  end if;
  pending.priority := coalesce(settings -> 'priority', '5')::smallint;
  pending.lease_ms := coalesce(settings -> 'leaseMs', '60000')::bigint;
  pending.sibling := '';
  return millrace.write_job(job, pending, mode, id is not null);
end
$body$;

comment on function millrace.add_job is
  'Enqueues a job with the options of its kind and queue. See [SQL functions](sql-functions.md#add_job).';

-- `enqueue` and `enqueue_in_group` apply the retry, timeout, lease and hooks of a published kind, so that an at-most-once
-- job is not repeated. Its other options would move, merge or drop the jobs of existing triggers (ADR 48).
-- Security definer: a role that may only insert jobs cannot read kinds and queues, and must get the same options.
create or replace function millrace.published_policy(of_kind text, of_queue text, out options json, out lease_ms bigint)
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set enable_seqscan = off
as $body$
declare
  declared jsonb;
  settings jsonb;
  computed text;
  fields text;
begin
  select
    (select k.declaration from millrace.kinds k where k.kind = of_kind collate "C"),
    (select millrace.read_defaults(q.defaults) from millrace.queues q where q.queue = of_queue collate "C")
  into declared, settings;

  if jsonb_exists_any(declared -> 'computed', '{retry,timeout,lease}') then
    select string_agg(name, ', ') into computed
    from unnest('{retry,timeout,lease}'::text[]) name
    where jsonb_exists(declared -> 'computed', name);
    raise invalid_parameter_value using
      message = format('millrace: kind %L computes %s from its input, and SQL cannot call the function', of_kind, computed),
      hint = 'Call add_job and pass each value in its argument options, or declare a constant in defineJob().';
  end if;

  -- As in add_job, the options of the kind win over the defaults of the queue. But the caller has chosen this queue, so
  -- if it is at most once, the kind cannot raise its limits.
  settings := coalesce(settings, '{}') || coalesce(declared -> 'settings', '{}') || case
    when settings -> 'crashes' = '1' then jsonb_strip_nulls(jsonb_build_object(
      'crashes', 1, 'failures', least(settings -> 'failures', declared #> '{settings,failures}')
    ))
    else '{}'
  end;
  lease_ms := coalesce(settings -> 'leaseMs', '60000')::bigint;
  if settings <> '{}' or declared -> 'outbox' -> 'halts' = 'true' then
    fields := millrace.policy_fields(
      (settings - '{cost,keepCompleted,keepCancelled,keepDead}'::text[]) || coalesce(declared -> 'outbox', '{}')
    );
  else
    -- What policy_fields would return, without the cost of the call.
    fields := '"failures":50,"backoff":{"capMs":600000}';
  end if;
  if declared -> 'hooks' <> '[]' then
    fields := concat_ws(',', fields, millrace.hook_fields(declared));
  end if;
  options := ('{' || fields || '}')::json;
end
$body$;

-- Roles that may call `enqueue` must not need a new grant. The function writes nothing, and returns no data of any job.
grant execute on function millrace.published_policy to public;

comment on function millrace.published_policy is
  'Internal. The stored options and the lease of a job from `enqueue` or `enqueue_in_group`.';

-- The jobs of a kind share 256 locks, so a transaction that signals many jobs cannot fill the server's lock table.
create or replace function millrace.signal_lock_id(kind text, job_id text) returns bigint
language sql immutable
as $body$
  select hashtextextended('{{channel}} signals ' || kind collate "C", hashtext(job_id collate "C") & 255)
$body$;

-- Roles that may send signals must not need a new grant.
grant execute on function millrace.signal_lock_id to public;

comment on function millrace.signal_lock_id is
  'Internal: the id of the lock that senders of a signal share, and that a completion after an empty receive needs alone.';

-- The order by id, and a column that no index has, keep the plan on the primary keys.
--
-- Statements on the application's connections are not prepared, and this one takes longer to plan than to run. A function
-- caches its plan. The settings keep a plan that was made for empty tables on the indexes.
create or replace function millrace.insert_signals(
  p_ids text[], p_is_filtered boolean, p_kind text, p_key text, p_wakes boolean, p_name text,
  p_now timestamptz, p_value json, p_may_defer boolean, p_hint_until timestamptz
) returns table (matched integer, applied integer, stored integer)
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
begin
  -- See send_signal. A statement of its own, so that the next one sees a completion that held the lock.
  perform pg_advisory_xact_lock_shared(millrace.signal_lock_id(p_kind, id)) from unnest(p_ids) id;
  return query
  with live as materialized (
    select w.job_id
    from unnest(p_ids) x (id)
    cross join lateral (select r.job_id from millrace.ready r, (values (1), (2)) twice where r.job_id = any (array[x.id]) and r.job_id between x.id and x.id order by r.job_id limit 1) w
    union all
    (select job_id from millrace.leases where job_id = any (p_ids) order by job_id)
  ),
  found as materialized (
    select
      j.id, j.id in (select job_id from live) as is_live,
      case when j.id not in (select job_id from live) then (
        select
          (f.state = 'dead' or f.state = 'cancelled' and (select true from millrace.children c where c.child_id = j.id))
          and not (p_is_filtered and (
            select true from millrace.jobs n
            where n.kind = j.kind and n.dedup_key = j.dedup_key and n.id > j.id
            order by n.id
            limit 1
          ) is true)
        from millrace.finished f
        where f.job_id = j.id
        order by f.job_id
        limit 1
      ) end is true as is_retriable
    from millrace.jobs j
    where j.id = any (p_ids) and j.kind = p_kind
  ),
  receivers as materialized (
    select f.id
    from found f
    where (f.is_live or f.is_retriable) and (
      select true from millrace.signals s where s.job_id = f.id and s.key = p_key order by s.key limit 1
    ) is null
  ),
  suspended as materialized (
    select r.ctid as tid
    from millrace.ready r
    where p_wakes and r.ctid = any (array(
      select (select w.ctid from millrace.ready w, (values (1), (2)) twice where w.job_id = any (array[id]) and w.job_id between id and id order by w.job_id limit 1)
      from receivers where not ((
        select t.outcome <> 'waiting' and (t.type = 'signal' and t.accepts is null and (
          select true from millrace.steps o where o.job_id = t.job_id and o.outcome = 'waiting' and o.accepts is not null limit 1
        ) is null)
        from millrace.steps t
        where t.job_id = receivers.id and t.name = p_name
      ) is true)
    )) and (r.reason = 'suspend' or r.reason = 'retry' and (r.due_at < 'infinity') is true and (
        select bool_or(w.type = 'step' and w.until is not null) and bool_or(w.type <> 'step')
        from millrace.steps w
        where w.job_id = r.job_id and w.outcome = 'waiting'
      )) is true
    for update skip locked
  ),
  woken as (
    update millrace.ready
    set reason = null, due_at = least(due_at, p_now)
    where ctid = any (array(select tid from suspended))
    returning job_id, queue, due_at
  ),
  stored as (
    insert into millrace.signals (job_id, name, sent_at, is_of_child, is_new, value, key)
    select id, p_name, p_now, false, id not in (select job_id from woken), p_value, p_key
    from receivers
    order by id
    on conflict (job_id, key) where key is not null do nothing
    returning is_new
  ),
  hints as (
    select count(case when p_may_defer then millrace.send_hint(h.hint) else pg_notify('{{channel}}', h.hint) end) as sent
    from (
      select 'due ' || floor(extract(epoch from min(due_at)) * 1000)::bigint || ' ' || queue as hint
      from woken
      where due_at <= p_hint_until
      group by queue
    ) h
    where (select pg_notification_queue_usage() < 0.5)
  ),
  announced as (
    select count(case when p_may_defer then millrace.send_hint('signals') else pg_notify('{{channel}}', 'signals') end) as sent
    where (select true from stored where is_new limit 1)
      and p_hint_until > '-infinity' and (select pg_notification_queue_usage() < 0.5)
  )
  select
    (select count(*) from found where is_live or not p_is_filtered)::int4 as matched,
    (select count(*) from found where is_live)::int4 as applied,
    (select count(*) from found where is_retriable)::int4 as stored
  where (select sent from hints) + (select sent from announced) is not null;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.insert_signals to public;

comment on function millrace.insert_signals is 'Internal. Stores a signal for jobs, and optionally wakes them.';

-- For different keys with scope `record`, after `lock_keys`. It inserts the jobs whose keys have no row in `jobs`,
-- and returns the newest job of each other key. That row stays while a job moves between the other tables, so claims
-- and settlements do not matter. A repeated id returns its own job. The range on the key leaves `jobs_key` as the only
-- index with this order: with `=`, the planner may walk the primary key. Only a drain of the test kit sets `isKeyFree` (ADR 88).
--
-- Under REPEATABLE READ the snapshot may be older than the lock, and miss a job. So each new job also writes the row
-- of its key in `throttles`. An upsert that conflicts with a row which its snapshot cannot see fails with a
-- serialization error.
--
-- A call with scope `pending` takes no lock. If it has just inserted the key, no id is returned,
-- and the next attempt finds its job.
create or replace function millrace.insert_unless_recorded(
  p_asks json, p_now timestamptz, p_asked_at timestamptz, p_may_defer boolean, p_hint_until timestamptz
) returns table (asked text, job_id text, is_new boolean, created_at float8)
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
#variable_conflict use_column
begin
return query
with x as materialized (
  select *
  from json_to_recordset(p_asks) as a(dedup_key text, window_ms float8,
    id text, kind text, queue text, payload text, priority smallint, options text, lease_ms bigint,
    delay_ms float8, due_at timestamptz, expires_after_ms float8, expires_at timestamptz
  )
),
found as materialized (
  select x.id, coalesce(own.id, newest.id) as job_id, own.created_at
  from x
  left join lateral (select id, created_at from millrace.jobs where id = x.id limit 1) own on true
  left join lateral (
    select j.id
    from millrace.jobs j
    where j.kind = x.kind and j.dedup_key between x.dedup_key and x.dedup_key
      and (j.options::text like '%"isKeyFree":%') is not true
    order by j.dedup_key desc, j.id desc
    limit 1
  ) newest on true
),
queued as (
  insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures, reason, dedup_key, sibling)
  select
    x.id, x.queue, x.kind, x.priority,
    greatest(p_now, x.due_at, p_asked_at + x.delay_ms * interval '1 millisecond'),
    coalesce(x.expires_at, p_asked_at + x.expires_after_ms * interval '1 millisecond'),
    x.lease_ms, 0, 0, null, x.dedup_key, ''
  from x
  where x.id in (select id from found where job_id is null)
  order by x.kind collate "C", x.dedup_key collate "C"
  on conflict (kind, dedup_key, sibling) where dedup_key is not null do nothing
  returning job_id, queue, due_at
),
body as (
  insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options, dedup_key)
  select x.id, x.kind, x.queue, x.payload::json, x.priority, p_asked_at, x.options::json, x.dedup_key
  from x
  where x.id in (select job_id from queued)
  returning id
),
marked as (
  insert into millrace.throttles (kind, dedup_key, until, job_id)
  select kind, dedup_key, p_asked_at + coalesce(window_ms * interval '1 millisecond', interval '1 hour'), id
  from x
  where id in (select id from body)
  order by kind collate "C", dedup_key collate "C"
  on conflict (kind, dedup_key) do update set until = excluded.until, job_id = excluded.job_id
),
hints as (
  select count(millrace.announce_for_client(h.queue, h.due_at, null, p_may_defer, p_hint_until)) as sent
  from (select queue, min(due_at) as due_at from queued group by queue) h
)
select
  found.id as asked,
  coalesce(body.id, found.job_id) as job_id,
  body.id is not null as is_new,
  (extract(epoch from found.created_at) * 1000)::float8 as created_at
from found
left join body on body.id = found.id
where (select sent from hints) is not null;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.insert_unless_recorded to public;

comment on function millrace.insert_unless_recorded is 'Internal. Inserts the jobs whose dedup keys no job has.';

-- Writes merges. A row of `ready` is updated even if no value changes: a claim with an older
-- snapshot then misses the row, and does not run the old input. Each row is locked first, in the
-- order of the keys, and only in the version that was read. If the job was merged, claimed or moved
-- in between, nothing is written, and the enqueue reads it again. Steps in backoff follow the time and the failures of the job.
-- A refused job takes the input, but keeps waiting. A job that this transaction has passed to `cancel_job` ends instead.
create or replace function millrace.merge_into_keys(
  p_merges json, p_now timestamptz, p_asked_at timestamptz, p_may_defer boolean, p_hint_until timestamptz
) returns table (job_id text)
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
#variable_conflict use_column
begin
return query
with x as materialized (
  select *
  from json_to_recordset(p_merges) as a(
    job_id text, row_place text, row_version text, payload text, queue text, priority smallint, lease_ms bigint,
    options text, expires_at timestamptz, due_at timestamptz, carry text, is_replaced boolean, starts_over boolean,
    clears_reason boolean, entries json
  )
  where case current_setting('{{channel}}.has_cancels', true) when 'on' then not millrace.cancel_if_deferred(job_id) else true end
),
held as materialized (
  select x.*, h.tid, h.was_due_at, h.is_refused
  from x
  cross join lateral (
    select r.ctid as tid, r.due_at as was_due_at,
      r.due_at = 'infinity' and coalesce(r.reason, '') not in ('suspend', 'rerun', 'line') as is_refused
    from millrace.ready r
    where r.job_id = x.job_id
      and r.ctid = x.row_place::tid
      and r.xmin = x.row_version::xid
      and (r.expires_at is null or r.expires_at > p_now)
    limit 1
    for no key update
  ) h
  where (
    select true
    from json_to_recordset(x.entries) as e(asked text)
    where (select true from millrace.journal j where j.asked_id = e.asked limit 1)
    limit 1
  ) is null
),
changed as (
  update millrace.ready r
  set
    queue = coalesce(a.queue, r.queue),
    priority = coalesce(a.priority, r.priority),
    lease_ms = coalesce(a.lease_ms, r.lease_ms),
    due_at = case when a.is_refused then r.due_at else coalesce(a.due_at, r.due_at) end,
    expires_at = case when a.payload is null then r.expires_at else a.expires_at end,
    failures = case when a.is_replaced then 0 else r.failures end,
    reason = case
      when not a.is_refused and (case r.reason when 'rerun' then a.due_at is not null else a.clears_reason end) then null
      else r.reason
    end
  from held a
  where r.ctid = any (array(select tid from held))
    and (r.job_id = a.job_id) is true
  returning
    r.job_id, r.queue, r.due_at, r.run, r.priority, a.payload, a.options, a.carry, a.is_replaced, a.entries, a.was_due_at,
    a.is_refused
),
body as (
  update millrace.jobs j
  set (payload, queue, priority, options) = (
    -- A merge adds no `lacksScope`, as in merge_job.
    select c.payload::json, c.queue, c.priority,
      case when j.options::text like '%"lacksScope":true%' then c.options else replace(c.options, '"lacksScope":true', '"lacksScope":false') end::json
    from changed c where c.job_id = j.id
  ), input_at = greatest(p_now, (
      select n.input_at from millrace.jobs n
      where n.kind = j.kind and n.dedup_key = j.dedup_key and n.input_at is not null
      order by n.input_at desc, n.id desc
      limit 1
    ) + interval '1 microsecond'), overtaken_by = null, is_retried_by_id = null
  where j.id = any (array(select job_id from changed where payload is not null))
),
attempts as (
  update millrace.steps s
  set (until, failures) = (
    select least(s.until, c.due_at), case when c.is_replaced then 0 else s.failures end from changed c where c.job_id = s.job_id
  )
  where s.job_id = any (array(select job_id from changed where run > 0 and payload is not null))
    and s.outcome = 'waiting' and s.failures > 0
),
uncarried as (
  delete from millrace.carries
  where job_id = any (array(select job_id from changed where is_replaced and carry is null))
),
carried as (
  insert into millrace.carries as c (job_id, carry)
  select job_id, carry::json
  from changed
  where carry is not null
  on conflict (job_id) do update
  set carry = excluded.carry,
    follow_ups_from = case when c.job_id not in (select job_id from x where starts_over) then c.follow_ups_from end
),
logged as (
  insert into millrace.journal (job_id, at, outcome, run, failures, due_at, decision, asked_id)
  select
    c.job_id, p_asked_at, 'merged', c.run, e.failures, coalesce(case when not c.is_refused then e.due_at end, c.was_due_at),
    e.decision, e.asked
  from changed c
  cross join lateral json_to_recordset(c.entries) as e(asked text, decision text, failures int, due_at timestamptz)
),
hints as (
  select count(millrace.announce_for_client(h.queue, h.due_at, null, p_may_defer, p_hint_until)) as sent
  from (select queue, min(due_at) as due_at from changed group by queue) h
)
select changed.job_id
from changed
where (select sent from hints) is not null;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.merge_into_keys to public;

comment on function millrace.merge_into_keys is 'Internal. Writes the merges that a client has decided.';

-- Runs in the caller's transaction, which may stay open for long. So it locks no row that a worker waits for: a locked
-- lease would block the settlements of its whole worker.
-- With anycompatible, one function accepts json, jsonb and untyped literals.
create or replace function millrace.send_signal(
  kind text,
  name text,
  data anycompatible default null::text,
  job_id text default null,
  dedup_key text default null,
  signal_id text default null
) returns integer
language plpgsql
set enable_seqscan = off
as $body$
#variable_conflict use_column
declare
  of_kind alias for kind;
  of_id alias for job_id;
  of_key alias for dedup_key;
  signal_name alias for name;
  signal_value constant json := data::text::json;
  -- The same key as that of mill.signal, which counts the name in UTF-16 code units.
  signal_key constant text := case when signal_id is not null then 'id:' || (
    select sum(case when byte >= 240 then 2 when byte not between 128 and 191 then 1 end)
    from convert_to(left(signal_name, 200), 'UTF8') bytes, generate_series(0, length(bytes) - 1) n, get_byte(bytes, n) byte
  ) || ':' || name || ':' || signal_id end;
  declared jsonb;
  locked text[] := array_remove(array[of_id], null);
  live text[];
  retriable text;
begin
  perform millrace.checked_name('kind', kind), millrace.checked_name('signal name', name);
  if num_nonnulls(job_id, dedup_key) <> 1 then
    raise exception 'millrace: job_id is % and dedup_key is %; pass exactly one of them', quote_nullable(job_id), quote_nullable(dedup_key)
      using errcode = '22023';
  end if;
  if job_id !~ '^[0-7][0-9A-HJKMNP-TV-Z]{25}$' then
    raise exception 'millrace: % is not a job id; pass the id that add_job returned, or use dedup_key', quote_nullable(job_id)
      using errcode = '22023';
  end if;
  if octet_length(dedup_key) not between 1 and 1000 then
    raise exception 'millrace: dedup_key has % bytes; pass 1 to 1000', octet_length(dedup_key) using errcode = '22023';
  end if;
  if octet_length(signal_id) not between 1 and 1000 then
    raise exception 'millrace: signal_id has % bytes; pass 1 to 1000, or NULL for none', octet_length(signal_id) using errcode = '22023';
  end if;

  -- Workers of release 0.2.0 publish no kinds, so an unknown kind accepts any signal.
  select k.declaration -> 'signals' into declared from millrace.kinds k where k.kind = of_kind;
  if not jsonb_exists(declared, split_part(name, ':', 1)) then
    raise exception 'millrace: the kind % has no signal %, only %; declare it with "signals" in defineJob(), and start a worker',
      quote_literal(kind), quote_literal(name), declared using errcode = '22023';
  end if;

  -- A job that ends after an empty receive needs its lock alone. So a job that is live once the lock is held gets the signal.
  loop
    perform pg_advisory_xact_lock_shared(millrace.signal_lock_id(of_kind, id)) from unnest(locked) id;
    -- Each branch reads all tables in one snapshot, so it cannot miss a job that moves between them.
    if of_id is not null then
      select
        case when f.state is null then array[j.id] end,
        case when f.state = 'dead' or f.state = 'cancelled' and (select true from millrace.children c where c.child_id = of_id) then j.id end
      into live, retriable
      from millrace.jobs j, (select (select e.state from millrace.finished e where e.job_id = of_id) as state) f
      where j.id = of_id and (j.kind = of_kind) is true;
    else
      select
        array(
          select r.job_id from millrace.ready r where r.kind = of_kind and r.dedup_key = of_key
          union all
          select l.job_id from millrace.leases l where l.kind = of_kind and l.dedup_key = of_key
        ),
        (
          select newest.id
          from (
            select j.id from millrace.jobs j
            where j.kind = of_kind and j.dedup_key between of_key and of_key
            order by j.dedup_key desc, j.id desc
            limit 1
          ) newest
          where (select f.state from millrace.finished f where f.job_id = newest.id) = 'dead'
        )
      into live, retriable;
    end if;
    exit when live is null or live <@ locked;
    locked := live;
  end loop;

  insert into millrace.signals (job_id, name, sent_at, is_of_child, is_new, value, key)
  select receiver, signal_name, date_trunc('milliseconds', clock_timestamp()), false, true, signal_value, signal_key
  from unnest(array_append(live, retriable)) receiver
  where receiver is not null
  order by receiver collate "C"
  on conflict (job_id, key) where key is not null do nothing;
  if found and pg_notification_queue_usage() < 0.5 then
    perform millrace.send_hint('signals');
  end if;
  -- Not an error: the name may be right, and the job may have ended.
  if declared is null and live[1] is null and retriable is null then
    raise warning 'millrace: no job got the signal, and no worker has published the kind %; check its name with `millrace kinds`', quote_literal(kind);
  end if;
  return coalesce(cardinality(live), 0);
end
$body$;

comment on function millrace.send_signal is
  'Sends a signal in the current transaction, by job id or dedup key. Returns the number of pending and running jobs that have it.';
