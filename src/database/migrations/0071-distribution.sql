-- compatible-from: 1
--
-- Distributing a namespace sets `compatible_from` to 71 in the history row of this migration, so that earlier releases
-- refuse it (ADR 63). The tables of ordinary namespaces do not change.

comment on column millrace.migrations.compatible_from is 'A release must know this migration to use the namespace. In row 71, the value 71 marks a distributed namespace.';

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

comment on function millrace.block_commit(boolean) is
  'Internal: makes the commit fail until a fleet has confirmed the database.';
