-- compatible-from: 1
--
-- Workers publish the declarations of their kinds. docs/reference/kinds.md has the rule that selects among them.

-- Not in `options`: an earlier release would remove it from there at each start.
alter table millrace.schedules add column if not exists chosen json;

comment on column millrace.schedules.chosen is 'The names of the job options that `mill.schedule` was called with.';

create table millrace.kinds (
  kind text collate "C" not null,
  declaration jsonb not null,
  declaration_id text collate "C" not null default '',
  constraint {{kinds_pkey}} primary key (kind)
);

comment on table millrace.kinds is 'The declaration that applies to each published kind.';
comment on column millrace.kinds.kind is 'The name of the kind or outbox.';
comment on column millrace.kinds.declaration is 'A copy from `kind_declarations`, so that producers read one row.';
comment on column millrace.kinds.declaration_id is 'Its id in `kind_declarations`.';
comment on index millrace.kinds_pkey is 'By kind.';

create table millrace.kind_declarations (
  id text collate "C" not null,
  kind text collate "C" not null,
  declaration jsonb not null,
  version integer not null,
  appeared_at timestamptz not null,
  constraint {{kind_declarations_pkey}} primary key (id)
);

create index {{kind_versions}} on millrace.kind_declarations (kind, version);

comment on table millrace.kind_declarations is 'Each distinct declaration of a kind.';
comment on column millrace.kind_declarations.id is 'A hash of the name and the declaration.';
comment on column millrace.kind_declarations.kind is 'The name of the kind or outbox.';
comment on column millrace.kind_declarations.declaration is 'Constant options, limits, hooks, and the names of computed options.';
comment on column millrace.kind_declarations.version is 'The order of first appearance within the kind.';
comment on column millrace.kind_declarations.appeared_at is 'When it was first published.';
comment on index millrace.kind_declarations_pkey is 'By id.';
comment on index millrace.kind_versions is 'Finds the declarations of a kind.';

create table millrace.kind_publishers (
  worker text collate "C" not null,
  declaration_ids text[] not null,
  is_one_off boolean not null,
  seen_at timestamptz not null,
  missed_at timestamptz,
  sees_conflict boolean not null default false,
  constraint {{kind_publishers_pkey}} primary key (worker)
);

comment on table millrace.kind_publishers is 'The live workers and one-off processes, with what they declare.';
comment on column millrace.kind_publishers.worker is 'Host, process id and a random part.';
comment on column millrace.kind_publishers.declaration_ids is 'Its rows in `kind_declarations`.';
comment on column millrace.kind_publishers.is_one_off is 'It runs until it is idle, or uses `mill.claim`.';
comment on column millrace.kind_publishers.seen_at is 'Its last report.';
comment on column millrace.kind_publishers.missed_at is 'When another process found its report overdue. Null: none has.';
comment on column millrace.kind_publishers.sees_conflict is 'Some live processes disagree, so all report more often.';
comment on index millrace.kind_publishers_pkey is 'By worker.';

create table millrace.legacy_limits (
  queue text collate "C" not null,
  kind text collate "C" not null,
  limits jsonb not null,
  declared_at timestamptz not null,
  constraint {{legacy_limits_pkey}} primary key (queue, kind)
);

comment on table millrace.legacy_limits is 'The limits that workers of release 0.2.0 declare. They publish no kinds.';
comment on column millrace.legacy_limits.queue is 'The limited queue.';
comment on column millrace.legacy_limits.kind is 'The kind that declares the limits.';
comment on column millrace.legacy_limits.limits is 'As in `queue_limits.declared`.';
comment on column millrace.legacy_limits.declared_at is 'When such a worker last declared them.';
comment on index millrace.legacy_limits_pkey is 'By queue.';

-- A bucket with the slowest refill and the smallest size keeps every rate, whatever their periods and bursts.
create function millrace.strictest_limits(candidates jsonb[])
returns jsonb
language sql immutable
as $body$
  select coalesce(jsonb_object_agg(key, strictest), '{}')
  from (
    select key, coalesce(
      to_jsonb(min(value::int) filter (where jsonb_typeof(value) = 'number')),
      jsonb_strip_nulls((array_agg(value order by value -> 'tokensPerMs', value))[1] || jsonb_build_object(
        'bucketSize', min((value ->> 'bucketSize')::numeric),
        'burst', nullif(min(coalesce((value ->> 'burst')::int, 0)), 0)
      ))
    ) as strictest
    from unnest(candidates) limits, jsonb_each(limits)
    group by key
  ) members
$body$;

comment on function millrace.strictest_limits(jsonb[]) is 'Internal: the limits that keep all of the given ones.';

create function millrace.store_declared_limits(of_queue text, limits jsonb, by_kinds text[], at_instant timestamptz, actor text, reason text)
returns void
language plpgsql volatile
as $body$
declare
  is_effective boolean;
begin
  insert into millrace.queue_limits as l (queue, changed_at, used_at) values (of_queue, at_instant, at_instant)
  on conflict (queue) do update set changed_at = greatest(at_instant, l.changed_at + interval '1 microsecond'), used_at = at_instant
  returning l.declared || l.override <> limits || l.override into is_effective;

  perform set_config('{{channel}}.limit_writer', 'current', true);
  update millrace.queue_limits set declared = limits, declared_by = by_kinds where queue = of_queue;
  perform set_config('{{channel}}.limit_writer', '', true);

  insert into millrace.decisions (at, what, name, decided_by, why, job_count)
  select at_instant, 'set-queue', of_queue, actor, coalesce(reason, 'declared limits: ' || coalesce(string_agg(
    replace(lower(key), 'group', 'perGroup.') || ' ' || coalesce(
      (value ->> 'limit') || ' per ' || (value ->> 'per') || ' ms' || coalesce(' with burst ' || (value ->> 'burst'), ''), value::text
    ), ', ' order by key
  ), 'none')), count(*)
  from jsonb_each(limits)
  having is_effective;
  perform pg_notify('{{channel}}', 'queues') where pg_notification_queue_usage() < 0.5;
end
$body$;

comment on function millrace.store_declared_limits(text, jsonb, text[], timestamptz, text, text) is
  'Internal: changes the declared limits of a queue, with an entry in the audit log.';

-- In two steps, because after an outage of the database all reports are overdue, and live processes need time to reconnect.
create function millrace.expire_publishers(at_instant timestamptz)
returns boolean
language plpgsql volatile
as $body$
begin
  update millrace.kind_publishers set missed_at = at_instant
  where missed_at is null and abs(extract(epoch from at_instant - seen_at)) >= 35;
  delete from millrace.kind_publishers where abs(extract(epoch from at_instant - missed_at)) >= 14;
  return found;
end
$body$;

comment on function millrace.expire_publishers(timestamptz) is
  'Internal: removes the processes that no longer report. True if there were any.';

-- No index has the kind, so this reads the queue and its groups up to the first match.
create function millrace.has_jobs_in(of_queue text, of_kind text)
returns boolean
language plpgsql stable
set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $body$
begin
  return exists (select from millrace.leases where queue >= of_queue and queue < of_queue || ' ' and kind = of_kind)
    or exists (select from millrace.ready where queue >= of_queue and queue < of_queue || ' ' and kind = of_kind);
end
$body$;

comment on function millrace.has_jobs_in(text, text) is 'Internal: whether a kind has unfinished jobs in a queue.';

-- Without nested loops the cost is linear, also before the tables have statistics.
create function millrace.apply_declarations(at_instant timestamptz, actor text)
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
  legacy_kinds as materialized (
    select kind collate "C" as kind, max(w.seen_at) > at_instant - interval '75 seconds' as is_live
    from millrace.workers w, json_object_keys(w.kinds) kind
    where w.schema_version between 36 and 51
    group by 1
  ),
  -- Such a worker may declare its limits before its first heartbeat.
  pruned as (
    delete from millrace.legacy_limits
    where declared_at <= at_instant - interval '30 seconds' and kind not in (select kind from legacy_kinds)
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
      count(distinct limits) filter (where not is_legacy) > 1 or bool_or(is_legacy) as is_disputed
    from (
      select (declaration #>> '{settings,queue}') collate "C" as queue, kind, declaration -> 'limits' as limits, false as is_legacy
      from live
      where declaration -> 'limits' is not null
      union all
      select queue, kind, limits, true
      from millrace.legacy_limits
      where declared_at > at_instant - interval '30 seconds' or kind in (select kind from legacy_kinds where is_live)
      union all
      -- Null: no process declares these, so they are no reason to report more often.
      select queue, kind, limits, null from moved where millrace.has_jobs_in(queue, kind)
    ) sources
    group by queue
  ),
  -- Kinds without a live worker keep the last limits of their queue.
  kept as (
    select queue, s.declared as limits, array_agg(kind order by kind collate "C") as kinds
    from stored s, unnest(s.declared_by) kind
    where kind not in (select l.kind from live l union all select l.kind from legacy_kinds l where is_live)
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

comment on function millrace.apply_declarations(timestamptz, text) is
  'Internal: derives kinds and the declared limits from the live processes. The caller holds the lock of the kinds.';

create function millrace.add_declaration(new_id text, of_kind text, declared jsonb, at_instant timestamptz)
returns void
language plpgsql volatile
set enable_seqscan = off set jit = off
as $body$
declare
  surplus text[];
begin
  -- A date in expires may be computed at each start, which must not make an old declaration new.
  insert into millrace.kind_declarations (id, kind, declaration, version, appeared_at)
  select new_id, of_kind, declared, coalesce(
    max(version) filter (where declaration #- '{settings,expiresAt}' = declared #- '{settings,expiresAt}'), max(version) + 1, 1
  ), at_instant
  from millrace.kind_declarations
  where kind = of_kind;

  surplus := array(
    select id from millrace.kind_declarations
    where kind = of_kind
    order by row_number() over (partition by version order by appeared_at desc), version desc
    offset 50
  );
  if surplus = '{}' then return; end if;
  delete from millrace.kind_declarations d
  where d.id = any (surplus)
    and not exists (select from millrace.kind_publishers where d.id = any (declaration_ids))
    and not exists (select from millrace.kinds where kind = of_kind and declaration_id = d.id);
end
$body$;

comment on function millrace.add_declaration(text, text, jsonb, timestamptz) is
  'Internal: stores a new declaration, and keeps 50 of its kind besides those in use.';

-- A function, because each statement after the lock needs a new snapshot.
create function millrace.publish_kinds(publisher text, declarations jsonb, one_off boolean, at_instant timestamptz)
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
  if has_changed or exists (select from millrace.legacy_limits) or (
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

comment on function millrace.publish_kinds(text, jsonb, boolean, timestamptz) is
  'Internal: stores what a process declares, by kind. Null: the same as before. An empty object: it has stopped.';

create function millrace.forget_kind(of_kind text, at_instant timestamptz, actor text, reason text)
returns table (is_forgotten boolean, live_worker text)
language plpgsql volatile rows 1
set jit = off
as $body$
declare
  ids text[];
  legacy_worker text;
begin
  perform pg_advisory_xact_lock(hashtextextended('{{channel}} kinds', 0));
  ids := array(select id from millrace.kind_declarations where kind = of_kind);
  select min(worker) into legacy_worker from millrace.workers w
  where schema_version between 36 and 51 and w.kinds -> of_kind is not null and seen_at > at_instant - interval '75 seconds';
  -- After a rollback to release 0.2.0 the declaration is outdated. It can be deleted, but the limits of that release stay.
  live_worker := coalesce(
    (select min(worker) from millrace.kind_publishers where declaration_ids && ids and seen_at > at_instant - interval '1 minute'),
    case when ids = '{}' then legacy_worker end
  );
  is_forgotten := false;
  if live_worker is null then
    -- One that is alive after all publishes again with its next report.
    delete from millrace.kind_publishers where declaration_ids && ids;
    delete from millrace.kind_declarations where kind = of_kind;
    delete from millrace.kinds where kind = of_kind;
    delete from millrace.legacy_limits where kind = of_kind and legacy_worker is null;
    perform millrace.store_declared_limits(
      queue, case when declared_by = array[of_kind] then '{}' else declared end, array_remove(declared_by, of_kind),
      at_instant, actor, coalesce(reason, 'kind "' || of_kind || '" was forgotten')
    )
    from millrace.queue_limits
    where strpos(queue, E'\x1F') = 0 and of_kind = any (declared_by) and legacy_worker is null
    order by queue;
    is_forgotten := found or ids <> '{}';
    perform millrace.apply_declarations(at_instant, actor);
  end if;
  return next;
end
$body$;

comment on function millrace.forget_kind(text, timestamptz, text, text) is
  'Internal: deletes a kind, unless a live worker declares it.';
