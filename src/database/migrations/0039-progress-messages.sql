-- compatible-from: 1

alter table millrace.leases add column if not exists progress_message text;

comment on column millrace.leases.progress_message is 'The message of the last run.progress (save_progress).';
