-- compatible-from: 1
--
-- Signals by dedup key also reach dead workflows, which are in no index by key.

create index if not exists {{jobs_key}} on millrace.jobs (kind, dedup_key, id) where dedup_key is not null;

comment on index millrace.jobs_key is 'matching_keyed finds the dead jobs of a key; send_signals checks whether a key has a newer job.';
