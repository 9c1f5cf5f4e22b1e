-- Workflows in different queues can each hold the slot that the other's child needs. A wait leads from the slot of an
-- ancestor to the slot that a pending child lacks. Waits without a predecessor or a successor are removed until cycles remain.
create or replace function millrace.deadlocked_children(parent_ids text[], by_queue jsonb)
returns text[]
language plpgsql stable
set enable_seqscan = off set enable_bitmapscan = off set jit = off set plan_cache_mode = force_generic_plan
as $body$
declare
  ids text[];
  held text[];
  needed text[];
  previous_count integer;
begin
  with recursive lineage (child_id, queue, ancestor_id) as (
    select c.child_id, r.queue, c.parent_id
    from unnest(parent_ids) p (id)
    cross join lateral (select child_id, parent_id from millrace.children where parent_id = p.id and outcome is null offset 0) c
    cross join lateral (select queue, slot from millrace.ready where job_id = c.child_id limit 1) r
    where r.slot is null and by_queue ? split_part(r.queue, E'\x1F', 1)
    union
    select l.child_id, l.queue, (select c.parent_id from millrace.children c where c.child_id = l.ancestor_id)
    from lineage l
    where l.ancestor_id is not null
  ),
  -- In these, all groups compete for the same slots.
  pooled as materialized (
    select key as name from jsonb_each(by_queue) where value ->> 'counts' = 'jobs' and value ->> 'concurrency' is not null
  )
  select
    array_agg(l.child_id),
    array_agg(coalesce((select name from pooled where name = split_part(a.queue, E'\x1F', 1)), a.queue)),
    array_agg(coalesce((select name from pooled where name = split_part(l.queue, E'\x1F', 1)), l.queue))
  into ids, held, needed
  from lineage l
  cross join lateral (select queue, slot from millrace.ready where job_id = l.ancestor_id limit 1) a
  where a.slot = 'own';

  while cardinality(ids) is distinct from previous_count loop
    previous_count := cardinality(ids);
    select array_agg(w.id), array_agg(w.source), array_agg(w.target) into ids, held, needed
    from unnest(ids, held, needed) w (id, source, target)
    where (w.target in (select unnest(held)) and w.source in (select unnest(needed))) is true;
  end loop;
  return ids;
end
$body$;

comment on function millrace.deadlocked_children is
  'Internal: the pending children of these parents whose waits for slots form a cycle.';
