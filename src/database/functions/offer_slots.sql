-- A job would wait forever for the slot that its own ancestor holds, so it shares that slot (ADR 58).
-- Without parents it starts from the jobs that have a slot. A worker does that periodically, for children that were retried
-- or moved, or are older than the limit. Such a child may have taken the slot that its ancestor needs, and then releases it.
-- It looks up each job in the primary key of `ready`, even if the table was analyzed while empty (ADR 5).
create or replace function millrace.offer_slots(parent_ids text[], first_position integer)
returns integer
language plpgsql volatile
set enable_seqscan = off set enable_bitmapscan = off set jit = off set plan_cache_mode = force_generic_plan
as $body$
declare
  by_queue jsonb;
  offered integer;
  holder_ids text[];
  deadlocked text[];
begin
  select jsonb_object_agg(queue, declared || override) into by_queue
  from millrace.queue_limits
  where 'jobs' in ((declared || override) ->> 'counts', (declared || override) ->> 'groupCounts');
  if by_queue is null then return 0; end if;
  if parent_ids is null then
    if not exists (select from millrace.children where outcome is null) then return 0; end if;
    holder_ids := array(
      select h.job_id
      from jsonb_object_keys(by_queue) q (name)
      cross join lateral (
        select job_id from millrace.ready where slot is not null and slot || split_part(queue, E'\x1F', 1) = any (array['own' || q.name, 'shared' || q.name])
        union all
        select job_id from millrace.leases where limited_queue = q.name
        offset 0
      ) h
    );
    parent_ids := array(
      with recursive descendants (id, parent_id) as (
        select id collate "C", null::text collate "C" from unnest(holder_ids) id
        union
        select c.child_id, d.id
        from descendants d
        cross join lateral (select child_id from millrace.children where parent_id = d.id and outcome is null offset 0) c
      )
      select distinct parent_id from descendants where parent_id is not null
    );
    deadlocked := millrace.deadlocked_children(parent_ids, by_queue) where (select count(*) from jsonb_object_keys(by_queue)) > 1;
    parent_ids := parent_ids || array(
      select c.parent_id from unnest(holder_ids) id, lateral (select parent_id from millrace.children where child_id = id limit 1) c
    );
  end if;

  with recursive lineage (parent_id, ancestor_id) as (
    select id collate "C", id collate "C" from unnest(parent_ids) id
    union
    select l.parent_id, (select c.parent_id from millrace.children c where c.child_id = l.ancestor_id)
    from lineage l
    where l.ancestor_id is not null
  ),
  -- An ancestor without a group holds no slot of a group. Its children then take their own, unless it can fill the queue.
  sharing_parents as materialized (
    select l.parent_id, j.name, bool_or(
      j.queue <> j.name or by_queue -> j.name ->> 'counts' = 'jobs' and by_queue -> j.name ->> 'concurrency' is not null
    ) as covers_groups
    from lineage l
    cross join lateral (select queue, split_part(queue, E'\x1F', 1) as name from millrace.jobs where id = l.ancestor_id limit 1) j
    where by_queue ? j.name
    group by 1, 2
  ),
  waiting as materialized (
    select r.tid
    from sharing_parents l
    cross join lateral (
      select child_id from millrace.children where parent_id = l.parent_id and outcome is null and position >= first_position offset 0
    ) c
    cross join lateral (
      select ctid as tid from millrace.ready, (values (1), (2)) twice
      where job_id = any (array[c.child_id]) and job_id between c.child_id and c.child_id
        and coalesce(slot, 'own') = 'own' and split_part(queue, E'\x1F', 1) = l.name and (l.covers_groups or queue = l.name) is true
      order by job_id limit 1 for no key update skip locked
    ) r
    union all
    select r.tid
    from unnest(deadlocked) d (id)
    cross join lateral (select ctid as tid from millrace.ready where job_id = d.id and slot is null for no key update skip locked) r
  )
  update millrace.ready set slot = case slot when 'own' then 'shared' else 'offered' end where ctid = any (array(select tid from waiting));
  get diagnostics offered = row_count;
  return offered;
end
$body$;

comment on function millrace.offer_slots is
  'Internal: lets pending children share the slot of an ancestor in their queue. Returns how many it has changed.';
