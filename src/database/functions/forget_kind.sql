create or replace function millrace.forget_kind(of_kind text, at_instant timestamptz, actor text, reason text)
returns table (is_forgotten boolean, live_worker text)
language plpgsql volatile rows 1
set jit = off
as $body$
declare
  ids text[];
begin
  perform pg_advisory_xact_lock(hashtextextended('{{channel}} kinds', 0));
  ids := array(select id from millrace.kind_declarations where kind = of_kind);
  select min(worker) into live_worker from millrace.kind_publishers where declaration_ids && ids and seen_at > at_instant - interval '1 minute';
  is_forgotten := false;
  if live_worker is null then
    -- One that is alive after all publishes again with its next report.
    delete from millrace.kind_publishers where declaration_ids && ids;
    delete from millrace.kind_declarations where kind = of_kind;
    delete from millrace.kinds where kind = of_kind;
    perform millrace.store_declared_limits(
      queue, case when declared_by = array[of_kind] then '{}' else declared end, array_remove(declared_by, of_kind),
      at_instant, actor, coalesce(reason, 'kind "' || of_kind || '" was forgotten')
    )
    from millrace.queue_limits
    where strpos(queue, E'\x1F') = 0 and of_kind = any (declared_by)
    order by queue;
    is_forgotten := found or ids <> '{}';
    perform millrace.apply_declarations(at_instant, actor);
  end if;
  return next;
end
$body$;

comment on function millrace.forget_kind is 'Internal: deletes a kind, unless a live worker declares it.';
