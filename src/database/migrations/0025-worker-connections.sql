-- compatible-from: 1
--
-- Workers report the connection budget of their client, so that doctor can compare the sum with the server's limits.

alter table millrace.workers add column if not exists connections integer;

comment on column millrace.workers.connections is 'The max number of connections of its client. Null: no limit.';
