-- A job that a transaction is about to cancel must not absorb its later enqueues. Scope live reads the lease, so there the
-- cancel cannot wait for the commit. Callers check the setting has_cancels first, which costs less than a call.
create or replace function millrace.apply_key_cancels(lock_id bigint) returns void
language plpgsql
set enable_seqscan = off
as $body$
begin
  perform millrace.apply_cancel(d.job_id, d.decided_by, d.why, true)
  from millrace.deferred_cancels d
  where d.transaction_id = pg_current_xact_id()::text and d.key_lock = lock_id
  order by d.job_id;
end
$body$;

comment on function millrace.apply_key_cancels is 'Internal: applies the deferred cancels of a dedup key before an enqueue.';
