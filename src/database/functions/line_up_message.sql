-- Runs at the sender's commit, because a number that was drawn earlier would give the order of the writes, and not of the
-- commits. It locks nothing. A retried message already has its position.
--
-- Security definer: before PostgreSQL 18, a deferred trigger runs as the role that commits, which may have reached
-- add_job through a function of another role. Attached to another table it does nothing, so it grants no access.
create or replace function millrace.line_up_message() returns trigger
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $body$
begin
  if pg_typeof(new) = pg_typeof(null::millrace.outbox_inbox) then
    insert into millrace.outbox_line as l (job_id, kind, key, due_at, halts)
    values (new.job_id, new.kind, new.key, new.due_at, new.halts)
    on conflict on constraint {{outbox_line_pkey}} do nothing;
  end if;
  return null;
end
$body$;

comment on function millrace.line_up_message is 'Internal: assigns an outbox message its position when the sender commits.';
