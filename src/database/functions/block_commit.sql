-- A member of a fleet needs a round trip to tell a restarted server from a foreign one, and the application may commit
-- meanwhile. The query of a held cursor runs at the commit, and this one fails. Returns the database's identity.
create or replace function millrace.block_commit(is_blocked boolean) returns text
language plpgsql
as $body$
begin
  if is_blocked = exists (select from pg_catalog.pg_cursors where name = '{{channel}} unconfirmed') then
    null;
  elsif is_blocked then
    execute $$declare "{{channel}} unconfirmed" cursor with hold for select message::integer
      from unnest(array['Millrace has not confirmed the database of this transaction: await the call before you commit']) message$$;
  else
    execute 'close "{{channel}} unconfirmed"';
  end if;
  return current_database() || ' ' || (extract(epoch from pg_postmaster_start_time()) * 1000000)::int8::text;
end
$body$;

comment on function millrace.block_commit is 'Internal: makes the commit fail until a fleet has confirmed the database.';
