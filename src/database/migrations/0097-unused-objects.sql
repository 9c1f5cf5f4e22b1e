-- compatible-from: 96
--
-- Drops what only release 0.7.0 used. `migrate grants` of 0.8.0 names these objects, so it fails from here on.
-- The lock on `jobs` is taken first. Only pg_dump still reads `legacy_limits`, and it locks `jobs` too.
alter table millrace.jobs drop column if exists started_run;

drop table if exists millrace.legacy_limits;

drop function if exists millrace.check_deferred_hint;
drop function if exists millrace.expire_on_heartbeat;
drop function if exists millrace.has_worker_without_relay;
drop function if exists millrace.record_legacy_limits;
drop function if exists millrace.write_keyed_job;
