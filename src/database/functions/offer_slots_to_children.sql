create or replace function millrace.offer_slots_to_children() returns trigger
language plpgsql
as $body$
begin
  perform millrace.offer_slots(array_agg(distinct parent_id), min(position))
  from new_children
  where exists (select from millrace.queue_limits where 'jobs' in ((declared || override) ->> 'counts', (declared || override) ->> 'groupCounts'))
  having count(*) > 0;
  return null;
end
$body$;

comment on function millrace.offer_slots_to_children is 'Internal: calls `offer_slots` for new children.';
