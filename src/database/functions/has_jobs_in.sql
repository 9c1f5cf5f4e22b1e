-- No index has the kind, so this reads the queue and its groups up to the first match.
create or replace function millrace.has_jobs_in(of_queue text, of_kind text)
returns boolean
language plpgsql stable
set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $body$
begin
  return exists (select from millrace.leases where queue >= of_queue and queue < of_queue || ' ' and kind = of_kind)
    or exists (select from millrace.ready where queue >= of_queue and queue < of_queue || ' ' and kind = of_kind);
end
$body$;

comment on function millrace.has_jobs_in is 'Internal: whether a kind has unfinished jobs in a queue.';
