-- Their commit order is lost, so ids decide. The other messages of their keys keep their order among themselves.
create or replace function millrace.repair_outbox(outbox text) returns integer
language plpgsql
as $body$
declare
  declared_halts constant boolean := (select (k.declaration -> 'outbox' ->> 'halts')::boolean from millrace.kinds k where k.kind = outbox);
  message record;
  repaired integer := 0;
begin
  -- A sender that committed now would get a position between these.
  lock table millrace.outbox_line in exclusive mode;
  for message in
    with stranded as (select s.job_id collate "C" as job_id, s.key collate "C" as key from millrace.stranded_messages() s where s.kind = outbox)
    select s.job_id, s.key, s.job_id as sort_id, null::bigint as position, coalesce(i.due_at, j.created_at) as due_at,
      coalesce(i.halts, declared_halts, false) as halts
    from stranded s
    join millrace.jobs j on j.id = s.job_id
    left join (select distinct on (job_id) * from millrace.outbox_inbox order by job_id, arrival desc) i on i.job_id = s.job_id
    union all
    select l.job_id, l.key, max(l.job_id) over (partition by l.key order by l.position), l.position, l.due_at, l.halts
    from millrace.outbox_line l
    where l.kind = outbox and not l.is_over and l.key in (select key from stranded)
    order by sort_id, position
  loop
    insert into millrace.outbox_line (job_id, kind, key, due_at, halts)
    values (message.job_id, outbox, message.key, message.due_at, message.halts)
    on conflict (job_id) do update set position = default;
    continue when message.position is not null;
    insert into millrace.outbox_inbox (job_id, kind, key, due_at, halts, sent_at)
    values (message.job_id, outbox, message.key, message.due_at, message.halts, null);
    repaired := repaired + 1;
  end loop;
  perform millrace.notify_hint('outbox') where pg_notification_queue_usage() < 0.5;
  return repaired;
end
$body$;

comment on function millrace.repair_outbox is
  'Gives the stranded messages of an outbox a position, and returns their number.';
