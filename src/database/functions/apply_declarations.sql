-- Without nested loops the cost is linear, also before the tables have statistics.
create or replace function millrace.apply_declarations(at_instant timestamptz, actor text)
returns void
language plpgsql volatile
set jit = off set enable_nestloop = off set enable_seqscan = on set plan_cache_mode = force_generic_plan
as $body$
declare
  has_conflict boolean;
  changes jsonb;
begin
  with live as materialized (
    select d.*, p.is_one_off, p.is_missed
    from (
      select id, bool_and(is_one_off) as is_one_off, bool_and(is_missed) as is_missed
      from (
        select distinct declaration_ids, is_one_off, missed_at is not null as is_missed from millrace.kind_publishers
      ) replicas, unnest(declaration_ids) id
      group by id
    ) p
    join millrace.kind_declarations d on d.id = p.id
  ),
  applied as (
    insert into millrace.kinds (kind, declaration, declaration_id)
    select kind, declaration, id
    from (
      select distinct on (d.kind) d.*, k.declaration_id
      from live d
      left join millrace.kinds k on k.kind = d.kind
      order by d.kind, d.is_one_off, d.is_missed and d.id <> k.declaration_id, d.version desc, d.appeared_at desc, d.id
    ) chosen
    -- A process that is probably dead keeps its declaration in effect, but does not replace another.
    where id is distinct from declaration_id and not is_missed
    on conflict (kind) do update set declaration = excluded.declaration, declaration_id = excluded.declaration_id
  ),
  stored as materialized (
    select * from millrace.queue_limits where strpos(queue, E'\x1F') = 0
  ),
  -- Kinds that now declare their limits for another queue.
  moved as materialized (
    select queue, kind collate "C" as kind, s.declared as limits
    from stored s, unnest(s.declared_by) kind
    where kind in (select l.kind from live l where l.declaration -> 'limits' is not null)
      and (kind, queue) not in (select l.kind, coalesce(l.declaration #>> '{settings,queue}', '') from live l)
  ),
  declared as materialized (
    select
      queue, millrace.strictest_limits(array_agg(distinct limits)) as limits, array_agg(distinct kind order by kind) as kinds,
      count(distinct limits) filter (where is_live) > 1 as is_disputed
    from (
      select (declaration #>> '{settings,queue}') collate "C" as queue, kind, declaration -> 'limits' as limits, true as is_live
      from live
      where declaration -> 'limits' is not null
      union all
      -- No process declares these, so they are no reason to report more often.
      select queue, kind, limits, false from moved where millrace.has_jobs_in(queue, kind)
    ) sources
    group by queue
  ),
  -- Kinds without a live worker keep the last limits of their queue.
  kept as (
    select queue, s.declared as limits, array_agg(kind order by kind collate "C") as kinds
    from stored s, unnest(s.declared_by) kind
    where kind not in (select l.kind from live l)
    group by queue, s.declared
  ),
  requested as (
    select queue, coalesce(d.limits, k.limits, '{}') as limits, coalesce(d.kinds, k.kinds, '{}') as kinds, s.declared, s.declared_by
    from stored s
    left join kept k using (queue)
    full join declared d using (queue)
  )
  select
    (select count(*) > count(distinct kind) from live) or exists (select from declared where is_disputed),
    (select jsonb_agg(w order by queue) from requested w where (limits, kinds) is distinct from (w.declared, declared_by))
  into has_conflict, changes;

  perform millrace.store_declared_limits(queue, limits, kinds, at_instant, actor, null)
  from jsonb_to_recordset(changes) as c(queue text, limits jsonb, kinds text[]);
  update millrace.kind_publishers set sees_conflict = has_conflict where sees_conflict <> has_conflict;
end
$body$;

comment on function millrace.apply_declarations is
  'Internal: derives kinds and the declared limits from the live processes. The caller holds the lock of the kinds.';
