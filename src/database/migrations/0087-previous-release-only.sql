-- compatible-from: 86
--
-- From here on, only the previous release may run beside a new one. Stop all processes of releases before 0.7.0 first.
-- This migration and the next two remove what served those of 0.2.0. Each locks one busy table.
drop trigger if exists {{legacy_limits_begin}} on millrace.queue_limits;
drop trigger if exists {{legacy_limits_row}} on millrace.queue_limits;
drop trigger if exists {{legacy_limits_end}} on millrace.queue_limits;

-- Replacing the function also tells the repair of a lost history not to run the migration that created its triggers.
create or replace function millrace.record_legacy_limits() returns trigger
language plpgsql
as $body$ begin return null; end $body$;

comment on function millrace.record_legacy_limits() is
  'Unused. It stays until the next release, because `migrate grants` of 0.7.0 names it.';

comment on table millrace.legacy_limits is
  'Unused. It stays until the next release, because `migrate grants` of 0.7.0 names it.';
comment on function millrace.has_worker_without_relay() is
  'Whether a worker of release 0.2.0 or earlier is live. It stays until the next release, because only 0.7.0 uses it.';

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

create or replace function millrace.publish_kinds(publisher text, declarations jsonb, one_off boolean, at_instant timestamptz)
returns text
language plpgsql volatile
set jit = off set lock_timeout = '2s'
as $body$
declare
  ids text[];
  names text[];
  previous millrace.kind_publishers;
  replica millrace.kind_publishers;
  has_changed boolean;
begin
  select array_agg(left(encode(sha256(convert_to(key || value::text, 'UTF8')), 'base64'), 20)), array_agg(key)
  into ids, names
  from jsonb_each(declarations);

  perform pg_advisory_xact_lock(hashtextextended('{{channel}} kinds', 0));
  select * into previous from millrace.kind_publishers where worker = publisher;
  if declarations is null then
    if not found then return 'unknown'; end if;
    update millrace.kind_publishers set seen_at = at_instant, missed_at = null where worker = publisher;
    has_changed := previous.missed_at is not null;
  else
    delete from millrace.kind_publishers where worker = publisher;
    -- The start or stop of one of several replicas changes nothing.
    select * into replica from millrace.kind_publishers
    where declaration_ids = coalesce(ids, previous.declaration_ids) and is_one_off = one_off and missed_at is null
    limit 1;
    has_changed := not found or (previous.declaration_ids <> ids) is true;
    insert into millrace.kind_publishers (worker, declaration_ids, is_one_off, seen_at, sees_conflict)
    select publisher, ids, one_off, at_instant, replica.sees_conflict is true where ids is not null;
    perform millrace.add_declaration(own.id, own.kind, declarations -> own.kind, at_instant)
    from unnest(ids, names) own (id, kind)
    where has_changed and (select true from millrace.kind_declarations d where d.id = own.id) is null;
  end if;

  if millrace.expire_publishers(at_instant) then has_changed := true; end if;
  -- One process also checks whether the former queue of a kind still needs its limits.
  if has_changed or (
    publisher = (select worker from millrace.kind_publishers where missed_at is null order by is_one_off, worker limit 1)
    and exists (
      select from millrace.queue_limits l, millrace.kinds k
      where strpos(l.queue, E'\x1F') = 0 and k.kind = any (l.declared_by) and k.declaration #>> '{settings,queue}' <> l.queue
    )
  ) then
    perform millrace.apply_declarations(at_instant, publisher);
  end if;
  return case when (select sees_conflict from millrace.kind_publishers where worker = publisher) then 'conflict' else 'agreed' end;
end
$body$;

create or replace function millrace.store_declared_limits(of_queue text, limits jsonb, by_kinds text[], at_instant timestamptz, actor text, reason text)
returns void
language plpgsql volatile
as $body$
declare
  is_effective boolean;
begin
  insert into millrace.queue_limits as l (queue, changed_at, used_at) values (of_queue, at_instant, at_instant)
  on conflict (queue) do update set changed_at = greatest(at_instant, l.changed_at + interval '1 microsecond'), used_at = at_instant
  returning l.declared || l.override <> limits || l.override into is_effective;

  update millrace.queue_limits set declared = limits, declared_by = by_kinds where queue = of_queue;

  insert into millrace.decisions (at, what, name, decided_by, why, job_count)
  select at_instant, 'set-queue', of_queue, actor, coalesce(reason, 'declared limits: ' || coalesce(string_agg(
    replace(lower(key), 'group', 'perGroup.') || ' ' || coalesce(
      concat_ws(' ', value ->> 'limit', value ->> 'counts') || ' per ' || (value ->> 'per') || ' ms' || coalesce(' with burst ' || (value ->> 'burst'), ''),
      value #>> '{}'
    ), ', ' order by key, ordinal
  ), 'none')), count(distinct key)
  from jsonb_each(limits) m (key, member), jsonb_array_elements('[]' || member) with ordinality e (value, ordinal)
  having is_effective;
  perform pg_notify('{{channel}}', 'queues') where pg_notification_queue_usage() < 0.5;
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

create or replace function millrace.relay_hints(client text, lease_ms integer) returns text
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
declare
  lease millrace.relay_leases;
  left_ms float8;
  state text := 'idle';
  seen pg_snapshot;
  tids tid[];
  hints text[];
  deleted_count bigint := 0;
begin
  select * into lease from millrace.relay_leases l order by l.ends_at desc limit 1;
  lease.relayed := coalesce(lease.relayed, '1:1:');
  left_ms := coalesce(extract(epoch from lease.ends_at - clock_timestamp()) * 1000, 0);
  if left_ms > 0 then
    state := case when lease.holder = client then 'holder' else 'standby' end;
  elsif lease.ends_at is not null then
    -- Before the hints are read: a transaction that has released its locks is visible.
    perform from pg_locks l
    where l.mode = 'RowExclusiveLock'
      and l.relation = (select t.typrelid from pg_type t where t.oid = pg_typeof(null::millrace.deferred_hints))
      and l.database = (select d.oid from pg_database d where d.datname = current_database());
    if found then
      state := 'standby';
    end if;
  end if;

  select pg_current_snapshot(), coalesce(array_agg(h.ctid), '{}'), array_agg(h.hint) into seen, tids, hints
  from (
    select d.ctid, d.hint from millrace.deferred_hints d where d.transaction_id >= pg_snapshot_xmax(lease.relayed)
    union all
    select d.ctid, d.hint from millrace.deferred_hints d where d.transaction_id = any (array(select pg_snapshot_xip(lease.relayed)))
  ) h;
  if hints is not null then
    delete from millrace.deferred_hints
    where ctid = any (array(select d.ctid from millrace.deferred_hints d where d.ctid = any (tids) for update skip locked));
    get diagnostics deleted_count = row_count;
    -- Of the hints `due <time> <queue>` of one queue, only the earliest is needed.
    perform pg_notify('{{channel}}', (array_agg(hint order by length(hint), hint collate "C"))[1])
    from unnest(hints) hint
    where (select pg_notification_queue_usage() < 0.5)
    group by regexp_replace(hint collate "C", '^due \d+ ', 'due ');
  end if;

  -- The holder renews four times a second, and others take over when it has stopped. A distant end means that the clock was set back.
  if lease_ms is null or left_ms between (case state when 'holder' then lease_ms - 250 else 500 end) and 60000 then
    return state;
  end if;
  if pg_notification_queue_usage() >= 0.5 then
    return state;
  end if;
  delete from millrace.relay_leases where ctid = any (array(
    select l.ctid from millrace.relay_leases l where l.ends_at between lease.ends_at - interval '1 minute' and lease.ends_at for update skip locked
  ));
  -- A skipped hint must be read again, in case the call that has locked it fails.
  insert into millrace.relay_leases values (
    clock_timestamp() + lease_ms * interval '1 millisecond', client,
    case when deleted_count = cardinality(tids) then seen else lease.relayed end
  );
  perform pg_notify('{{channel}}', 'relay');
  return 'holder';
end
$body$;
