-- Security definer: a role that calls `enqueue` may read only the ids of jobs. So the error does not name the other kind.
create or replace function millrace.check_id_kind(asked_id text, found_id text, asked_kind text) returns void
language plpgsql stable security definer
set search_path = pg_catalog, pg_temp
set enable_seqscan = off
as $body$
begin
  if (select j.kind from millrace.jobs j where j.id = found_id) <> asked_kind then
    perform millrace.reject_argument('id', asked_id,
      'A job of another kind was enqueued with this id. Give each job its own id, or pass the value to add_job as dedup_key with dedup_scope => ''record'' and keep.completed, because each kind has its own keys.');
  end if;
end
$body$;

-- Roles that may call `enqueue` must not need a new grant.
grant execute on function millrace.check_id_kind to public;

comment on function millrace.check_id_kind is 'Internal. Raises an error if a repeated id belongs to a job of another kind.';
