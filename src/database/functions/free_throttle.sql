create or replace function millrace.free_throttle() returns trigger
language plpgsql
set enable_seqscan = off
as $body$
declare
  holder_id constant text collate "C" := (select t.job_id from millrace.throttles t where t.kind = new.kind and t.dedup_key = new.dedup_key);
begin
  if millrace.cancel_if_deferred(holder_id) then
    delete from millrace.throttles t where t.kind = new.kind and t.dedup_key = new.dedup_key and t.job_id = holder_id;
  end if;
  return new;
end
$body$;

comment on function millrace.free_throttle is 'Internal: ends the throttle window of a job that the transaction cancels.';
