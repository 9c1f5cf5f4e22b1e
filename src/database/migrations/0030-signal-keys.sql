-- compatible-from: 1
--
-- A key makes it safe to send a signal again. A restart of the job keeps the keys of read signals for a while, in rows
-- with an empty name, which no wait reads.

alter table millrace.signals
  add column if not exists key text collate "C",
  add column if not exists prune_at timestamptz;

create unique index if not exists {{signals_key}} on millrace.signals (job_id, key) where key is not null;
create index if not exists {{signals_prune}} on millrace.signals (job_id, prune_at) where prune_at is not null;

comment on column millrace.signals.key is 'A job stores one signal per key: "id:" with the name and the option id, or a ULID for the retries of one call.';
comment on column millrace.signals.prune_at is 'The signal was read before a restart, and only its key is left. The first restart after this time deletes it.';
comment on index millrace.signals_key is 'send_signals stores a signal once.';
comment on index millrace.signals_prune is 'restart_job finds old keys.';
