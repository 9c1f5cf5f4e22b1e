-- Merges and throttles need no lock on the lease.
create or replace function millrace.cancel_if_deferred(of_id text) returns boolean
language plpgsql
set enable_seqscan = off
as $body$
begin
  return (
    select millrace.apply_cancel(d.job_id, d.decided_by, d.why, false)
    from millrace.deferred_cancels d
    where d.transaction_id = pg_current_xact_id()::text and d.job_id = of_id
      and d.key_lock = (select millrace.key_lock_id(j.kind, j.dedup_key) from millrace.jobs j where j.id = of_id)
  ) is not null;
end
$body$;

comment on function millrace.cancel_if_deferred is 'Internal: keeps an enqueue from merging into a job that it cancels.';
