-- compatible-from: 1
--
-- A job that is returned unstarted keeps its run number, so the same worker may claim it again with that
-- number. The claim number tells the two leases apart.
--
-- A forced cancel cannot delete a lease that run.transaction has locked, so it marks the lease for its worker.

alter table millrace.leases
  add column if not exists claim integer,
  add column if not exists is_cancel_forced boolean;

comment on column millrace.leases.claim is 'Which claim of the worker created this lease. Null: an enqueue or an older release did.';
comment on column millrace.leases.is_cancel_forced is 'True: a forced cancel waits for the rollback of the run''s transaction.';
