-- compatible-from: 1
--
-- A worker with an old password keeps the jobs that wait for a transaction, so monitoring must be able to name it.

alter table millrace.workers add column if not exists login_refused_at timestamptz;

comment on column millrace.workers.login_refused_at is 'When the database began to refuse the logins of its client. Null if none was refused recently, or if its release is older than migration 84.';
