-- In two steps, because after an outage of the database all reports are overdue, and live processes need time to reconnect.
create or replace function millrace.expire_publishers(at_instant timestamptz)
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

comment on function millrace.expire_publishers is
  'Internal: removes the processes that no longer report. True if there were any.';
