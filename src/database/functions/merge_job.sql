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
