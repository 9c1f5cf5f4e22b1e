-- Inserts the rows again, which fires the trigger.
create or replace function millrace.repair_hooks(of_kind text, since timestamptz) returns integer
language sql
as $body$
  with deleted as (
    delete from millrace.finished f
    where f.job_id = any (array(select s.job_id from millrace.skipped_hooks(since) s where s.kind = of_kind))
    returning f.*
  ),
  inserted as (
    insert into millrace.finished select * from deleted
    returning millrace.require_trigger(tableoid, 'finished_hook')
  )
  select count(*)::integer from inserted
$body$;

comment on function millrace.repair_hooks is 'Enqueues the skipped hooks of a kind, and returns their number.';
