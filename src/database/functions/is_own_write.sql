-- A visible row whose transaction is in progress was written by this one, possibly under a savepoint.
create or replace function millrace.is_own_write(row_xmin xid) returns boolean
language plpgsql strict
as $body$
declare
  own_id constant xid8 := pg_current_xact_id();
  distance constant bigint := age(own_id::xid)::bigint - age(row_xmin);
begin
  return distance = 0 or distance > 0 and pg_xact_status((own_id::text::bigint + distance)::text::xid8) = 'in progress';
exception
  -- After a wraparound, the id of a frozen row can seem to be in the future.
  when invalid_parameter_value then return false;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.is_own_write to public;

comment on function millrace.is_own_write is 'Internal: whether the transaction wrote a row.';
