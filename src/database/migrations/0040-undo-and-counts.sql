-- compatible-from: 1
--
-- Every queue has a name. The condition on it keeps statements that do not repeat it from choosing this index.

alter table millrace.finished add column if not exists was_due_at timestamptz;

create index if not exists {{finished_queue}} on millrace.finished (split_part(queue, E'\x1F', 1), state) include (queue, kind, finished_at) where state <> 'completed' and queue <> '';

comment on column millrace.finished.was_due_at is 'Of a job that was cancelled before it was due: when that would have been (redrive_jobs).';
comment on index millrace.finished_queue is 'queue_stats and count_queue_jobs count the dead and cancelled jobs of a queue.';
