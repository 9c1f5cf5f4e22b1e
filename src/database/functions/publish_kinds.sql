-- A function, because each statement after the lock needs a new snapshot.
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

comment on function millrace.publish_kinds is
  'Internal: stores what a process declares, by kind. Null: the same as before. An empty object: it has stopped.';
