-- compatible-from: 1
-- These functions look up each job in the primary key of ready, even if the table was analyzed while empty (ADR 5).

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

create or replace function millrace.insert_signals(
  p_ids text[], p_is_filtered boolean, p_kind text, p_key text, p_wakes boolean, p_name text,
  p_now timestamptz, p_value json, p_may_defer boolean, p_hint_until timestamptz
) returns table (matched integer, applied integer, stored integer)
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
begin
  return query
  with live as materialized (
    select w.job_id
    from unnest(p_ids) x (id)
    cross join lateral (select r.job_id from millrace.ready r, (values (1), (2)) twice where r.job_id = any (array[x.id]) and r.job_id between x.id and x.id order by r.job_id limit 1) w
    union all
    (select job_id from millrace.leases where job_id = any (p_ids) order by job_id)
  ),
  found as materialized (
    select
      j.id, j.id in (select job_id from live) as is_live,
      case when j.id not in (select job_id from live) then (
        select
          (f.state = 'dead' or f.state = 'cancelled' and (select true from millrace.children c where c.child_id = j.id))
          and not (p_is_filtered and (
            select true from millrace.jobs n
            where n.kind = j.kind and n.dedup_key = j.dedup_key and n.id > j.id
            order by n.id
            limit 1
          ) is true)
        from millrace.finished f
        where f.job_id = j.id
        order by f.job_id
        limit 1
      ) end is true as is_retriable
    from millrace.jobs j
    where j.id = any (p_ids) and j.kind = p_kind
  ),
  receivers as materialized (
    select f.id
    from found f
    where (f.is_live or f.is_retriable) and (
      select true from millrace.signals s where s.job_id = f.id and s.key = p_key order by s.key limit 1
    ) is null
  ),
  suspended as materialized (
    select r.ctid as tid
    from millrace.ready r
    where p_wakes and r.ctid = any (array(
      select (select w.ctid from millrace.ready w, (values (1), (2)) twice where w.job_id = any (array[id]) and w.job_id between id and id order by w.job_id limit 1)
      from receivers where not ((
        select t.outcome <> 'waiting' and (t.type = 'signal' and t.accepts is null and (
          select true from millrace.steps o where o.job_id = t.job_id and o.outcome = 'waiting' and o.accepts is not null limit 1
        ) is null)
        from millrace.steps t
        where t.job_id = receivers.id and t.name = p_name
      ) is true)
    )) and (r.reason = 'suspend' or r.reason = 'retry' and (
        select bool_or(w.type = 'step' and w.until is not null) and bool_or(w.type <> 'step')
        from millrace.steps w
        where w.job_id = r.job_id and w.outcome = 'waiting'
      )) is true
    for update skip locked
  ),
  woken as (
    update millrace.ready
    set reason = null, due_at = least(due_at, p_now)
    where ctid = any (array(select tid from suspended))
    returning job_id, queue, due_at
  ),
  stored as (
    insert into millrace.signals (job_id, name, sent_at, is_of_child, is_new, value, key)
    select id, p_name, p_now, false, id not in (select job_id from woken), p_value, p_key
    from receivers
    order by id
    on conflict (job_id, key) where key is not null do nothing
    returning is_new
  ),
  hints as (
    select count(case when p_may_defer then millrace.send_hint(h.hint) else pg_notify('{{channel}}', h.hint) end) as sent
    from (
      select 'due ' || floor(extract(epoch from min(due_at)) * 1000)::bigint || ' ' || queue as hint
      from woken
      where due_at <= p_hint_until
      group by queue
    ) h
    where (select pg_notification_queue_usage() < 0.5)
  ),
  announced as (
    select count(case when p_may_defer then millrace.send_hint('signals') else pg_notify('{{channel}}', 'signals') end) as sent
    where (select true from stored where is_new limit 1)
      and p_hint_until > '-infinity' and (select pg_notification_queue_usage() < 0.5)
  )
  select
    (select count(*) from found where is_live or not p_is_filtered)::int4 as matched,
    (select count(*) from found where is_live)::int4 as applied,
    (select count(*) from found where is_retriable)::int4 as stored
  where (select sent from hints) + (select sent from announced) is not null;
end
$body$;

create or replace function millrace.apply_cancel(of_id text, by_whom text, for_reason text, may_lock_lease boolean) returns text
language plpgsql
set enable_seqscan = off
as $body$
declare
  now_ms constant timestamptz := date_trunc('milliseconds', clock_timestamp());
  deleted record;
  due timestamptz;
  lease_holder text;
begin
  -- A claim or a settlement may move the job between two statements, and an update changes its ctid.
  for attempt in 1 .. 1000 loop
    delete from millrace.ready r
    where r.ctid = (select w.ctid from millrace.ready w, (values (1), (2)) twice where w.job_id = any (array[of_id]) and w.job_id between of_id and of_id order by w.job_id limit 1)
    returning r.kind, r.queue, r.run, r.failures, r.reason, r.due_at into deleted;
    if found then
      due := case deleted.reason
        when 'line' then (select l.due_at from millrace.outbox_line l where l.job_id = of_id)
        when 'suspend' then null
        else deleted.due_at
      end;
      insert into millrace.finished (job_id, state, kind, queue, run, failures, finished_at, prune_at, decided_by, why, was_due_at)
      values (
        of_id, 'cancelled', deleted.kind, deleted.queue, deleted.run, deleted.failures, now_ms, millrace.prune_time(of_id, 'cancelled', now_ms),
        by_whom, for_reason, case when due > now_ms and due < 'infinity' then due end
      )
      on conflict (job_id) do nothing;
      perform millrace.require_trigger(f.tableoid, 'finished_hook') from millrace.finished f, millrace.jobs j
      where f.job_id = of_id and f.hook_id is null and j.id = of_id and millrace.readable(j.options) -> 'whenCancelled' is not null;
      return 'pending';
    end if;

    if may_lock_lease then
      update millrace.leases l
      set
        cancel_requested_at = coalesce(l.cancel_requested_at, now_ms),
        cancel_by = case when l.cancel_requested_at is null then by_whom else l.cancel_by end,
        cancel_why = case when l.cancel_requested_at is null then for_reason else l.cancel_why end
      where l.job_id = of_id
      returning l.worker into lease_holder;
      if found then
        perform millrace.send_hint('cancel ' || lease_holder) where pg_notification_queue_usage() < 0.5;
        return 'running';
      end if;
    elsif (select true from millrace.leases l where l.job_id = of_id) then
      return 'running';
    end if;

    perform from millrace.leases l where l.job_id = of_id
    union all (select from millrace.ready r, (values (1), (2)) twice where r.job_id = any (array[of_id]) and r.job_id between of_id and of_id order by r.job_id limit 1);
    if not found then
      return null;
    end if;
  end loop;
  raise serialization_failure using message = format('millrace: job %s kept changing while it was cancelled. Try again.', of_id);
end
$body$;

create or replace function millrace.finish_cancels() returns trigger
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set enable_seqscan = off
as $body$
declare
  own_id constant text := pg_current_xact_id()::text;
  now_ms constant timestamptz := date_trunc('milliseconds', clock_timestamp());
  -- The commit does not wait until a million children are cancelled. Workers scan for the rest, and for locked ones.
  children_left integer := 1000;
  ended text[] := '{}';
  next_index integer := 1;
  request record;
  link record;
begin
  if pg_typeof(new) <> pg_typeof(null::millrace.deferred_cancels) then
    return null;
  end if;
  -- The first call handles all rows, because it must lock leases in id order, as settlements do.
  perform from millrace.deferred_cancels d where (d.transaction_id, d.key_lock, d.job_id) = (own_id, new.key_lock, new.job_id);
  if not found then
    return null;
  end if;
  for request in
    with deleted as (delete from millrace.deferred_cancels d where d.transaction_id = own_id returning d.job_id, d.decided_by, d.why)
    select * from deleted order by job_id
  loop
    -- Release 0.2.0 ignores deferred cancels. Its enqueue has written the job's row or locked its key.
    if coalesce(
      (
        select millrace.is_own_write(r.xmin) or millrace.holds_key_lock(r.job_id)
        from millrace.ready r, (values (1), (2)) twice where r.job_id = any (array[request.job_id]) and r.job_id between request.job_id and request.job_id order by r.job_id limit 1
      ),
      (select l.cancel_requested_at is null and millrace.holds_key_lock(l.job_id) from millrace.leases l where l.job_id = request.job_id)
    ) then
      raise object_not_in_prerequisite_state using
        message = format('millrace: this transaction cancels job %s, which may have absorbed a later enqueue with its dedup key', request.job_id),
        hint = 'Upgrade the client, enqueue with add_job, or commit the cancel first.';
    end if;
    perform millrace.apply_cancel(request.job_id, request.decided_by, request.why, true);
    -- The lock keeps a retry from coming in between.
    perform from millrace.finished f where f.job_id = request.job_id and (f.state = 'cancelled') is true for key share skip locked;
    continue when not found;
    ended := array_append(ended, request.job_id);

    select c.parent_id, c.name into link
    from millrace.children c
    where c.child_id = request.job_id and num_nulls(c.outcome) = 1
    for update skip locked;
    continue when not found;
    update millrace.children c set outcome = 'cancelled', finished_at = now_ms where c.child_id = request.job_id;
    -- A sibling that ends now still sees this child as live, and sends no signal. So the parent always gets one, which
    -- wake_jobs keeps until the call has no open child.
    perform from millrace.signals s where s.job_id = link.parent_id and s.name = link.name and s.is_of_child limit 1 for key share skip locked;
    if not found then
      insert into millrace.signals (job_id, name, sent_at, is_of_child, is_new) values (link.parent_id, link.name, now_ms, true, true);
    end if;
    perform millrace.send_hint('signals') where pg_notification_queue_usage() < 0.5;
  end loop;

  while next_index <= cardinality(ended) and children_left > 0 loop
    for link in
      select c.child_id from millrace.children c
      where c.parent_id = ended[next_index] and c.outcome is null
      order by c.name, c.position
      limit children_left
      for update skip locked
    loop
      children_left := children_left - 1;
      continue when coalesce(
        (
          select true from millrace.ready r, (values (1), (2)) twice where r.job_id = any (array[link.child_id]) and r.job_id between link.child_id and link.child_id order by r.job_id limit 1
          for update skip locked
        ),
        (select true from millrace.leases l where l.job_id = link.child_id for no key update skip locked)
      ) is null;
      if millrace.apply_cancel(link.child_id, null, 'its parent has ended', true) = 'pending' then
        ended := array_append(ended, link.child_id);
      end if;
      update millrace.children c set outcome = 'cancelled', finished_at = now_ms where c.child_id = link.child_id;
    end loop;
    next_index := next_index + 1;
  end loop;
  return null;
end
$body$;

comment on function millrace.enqueue(text, json, text, integer, timestamptz, text) is 'Enqueues a job in the current transaction and returns its id. If a job with this id already exists, nothing changes. Options and the dedup key from `defineJob` do not apply, so prefer `add_job`.';
