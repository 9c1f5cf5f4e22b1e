create or replace function millrace.store_declared_limits(of_queue text, limits jsonb, by_kinds text[], at_instant timestamptz, actor text, reason text)
returns void
language plpgsql volatile
as $body$
declare
  is_effective boolean;
  previous jsonb;
begin
  insert into millrace.queue_limits as l (queue, changed_at, used_at) values (of_queue, at_instant, at_instant)
  on conflict (queue) do update set changed_at = greatest(at_instant, l.changed_at + interval '1 microsecond'), used_at = at_instant
  returning l.declared, l.declared || l.override <> limits || l.override into previous, is_effective;

  update millrace.queue_limits set declared = limits, declared_by = by_kinds where queue = of_queue;

  insert into millrace.decisions (at, what, name, decided_by, why, job_count, change)
  select at_instant, 'set-queue', of_queue, actor, coalesce(reason, 'declared limits: ' || coalesce(string_agg(
    replace(lower(key), 'group', 'perGroup.') || ' ' || coalesce(
      concat_ws(' ', value ->> 'limit', value ->> 'counts') || ' per ' || (value ->> 'per') || ' ms' || coalesce(' with burst ' || (value ->> 'burst'), ''),
      value #>> '{}'
    ), ', ' order by key, ordinal
  ), 'none')), count(distinct key), json_build_object('of', 'declared', 'before', previous, 'after', limits)
  from jsonb_each(limits) m (key, member), jsonb_array_elements('[]' || member) with ordinality e (value, ordinal)
  having is_effective;
  perform pg_notify('{{channel}}', 'queues') where pg_notification_queue_usage() < 0.5;
end
$body$;

comment on function millrace.store_declared_limits is
  'Internal: changes the declared limits of a queue, with an entry in the audit log.';
