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
