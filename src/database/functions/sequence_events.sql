-- Always runs in its own transaction. It locks the stream's row only until it returns, so a stream waits for no process.
-- PL/pgSQL gives each statement a new snapshot: a head that was read before the lock would assign offsets twice.
create or replace function millrace.sequence_events(
  of_stream text,
  after_place bigint,
  most integer,
  at_instant timestamptz,
  is_announced boolean,
  out moved integer,
  out skipped boolean,
  out head bigint,
  out head_place bigint
)
language plpgsql
as $body$
declare
  added integer := 0;
begin
  moved := 0;
  skipped := false;
  select e.event_offset, e.place into head, head_place
  from millrace.events e
  where e.stream = of_stream
  order by e.event_offset desc
  limit 1;
  -- Read only while there is nothing to do: no lock, no transaction id.
  if not exists (
    select from millrace.event_inbox i
    where i.stream = of_stream and i.place > after_place
  ) then
    head := coalesce(head, 0);
    head_place := coalesce(head_place, 0);
    return;
  end if;
  perform from millrace.streams s where s.stream = of_stream for update skip locked;
  if not found then
    insert into millrace.streams as s (stream, created_at)
    values (of_stream, at_instant)
    on conflict on constraint {{streams_pkey}} do nothing;
    if not found then
      skipped := true;
      head := coalesce(head, 0);
      head_place := coalesce(head_place, 0);
      return;
    end if;
  end if;

  -- Again: whoever had the lock until now has committed, and this statement sees it.
  select e.event_offset, e.place into head, head_place
  from millrace.events e
  where e.stream = of_stream
  order by e.event_offset desc
  limit 1;
  head := coalesce(head, 0);
  head_place := coalesce(head_place, 0);

  with due as materialized (
    select i.ctid as tid
    from millrace.event_inbox i
    where i.stream = of_stream and i.place > after_place
    order by i.place
    limit most
  ),
  gone as (
    delete from millrace.event_inbox i
    where i.ctid = any (array(select due.tid from due))
    returning i.place, i.id, i.key, i.data, i.published_at
  ),
  fresh as materialized (
    select f.place, row_number() over (order by f.place) as nth
    from (select g.id, min(g.place) as place from gone g group by g.id) f
    where (
      select 1 from millrace.events e where e.stream = of_stream and e.id = f.id limit 1
    ) is null
  ),
  added_events as (
    insert into millrace.events (stream, event_offset, place, id, key, data, published_at)
    select of_stream, head + f.nth, g.place, g.id, g.key, g.data, g.published_at
    from gone g
    join fresh f on f.place = g.place
    returning 1
  )
  select (select count(*) from gone), (select count(*) from added_events), coalesce(max(f.place), head_place)
  into moved, added, head_place
  from fresh f;
  head := head + added;
  if is_announced and added > 0 then
    perform pg_notify('{{channel}}', 'sequenced ' || head || ' ' || of_stream);
  end if;
end
$body$;

comment on function millrace.sequence_events is 'Internal: assigns offsets to published events. Do not call it.';
