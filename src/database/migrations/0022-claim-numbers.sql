-- compatible-from: 1
--
-- A job that is returned unstarted keeps its run number, so the same worker may claim it again with that
-- number. The claim number tells the two leases apart.

alter table millrace.leases add column if not exists claim integer;

comment on column millrace.leases.claim is 'Which claim of the worker created this lease. Null: an enqueue or an older release did.';
