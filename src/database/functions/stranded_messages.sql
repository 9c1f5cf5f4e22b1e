create or replace function millrace.stranded_messages() returns table (job_id text, kind text, key text)
language sql stable
set enable_seqscan = on
as $body$
  select m.job_id, m.kind, m.dedup_key
  from (
    select r.job_id, r.kind, r.dedup_key from millrace.ready r where r.reason = 'line' and r.dedup_key is not null
    union
    select h.job_id, h.kind, h.key
    from millrace.outbox_heads h
    where exists (select from millrace.ready r where r.job_id = h.job_id) or exists (select from millrace.leases l where l.job_id = h.job_id)
  ) m
  where not exists (select from millrace.outbox_line l where l.job_id = m.job_id)
$body$;

comment on function millrace.stranded_messages is 'Internal: undelivered outbox messages that have no position.';
