-- A transaction that notifies holds a server-wide lock until its commit ends. On Citus, that is when every node has
-- responded. So there, every transaction defers its hints while a client holds the relay lease (ADR 76).
create or replace function millrace.has_leasing_worker() returns boolean
language plpgsql
set enable_seqscan = on
as $body$
begin
  return exists (select from millrace.workers w where w.seen_at > now() - interval '2 minutes' and w.schema_version >= 86);
end
$body$;

comment on function millrace.has_leasing_worker is
  'Internal. Whether a worker is live that always requests the relay lease on Citus.';
