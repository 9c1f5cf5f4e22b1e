-- compatible-from: 1
--
-- The workers of a client share its connections, so doctor must know which workers belong together.

alter table millrace.workers add column if not exists client text;

comment on column millrace.workers.client is 'Equal for workers that share connections: the name of the first of them. Null before migration 81.';
