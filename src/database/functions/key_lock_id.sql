create or replace function millrace.key_lock_id(variadic names text[]) returns bigint
language sql stable
as $body$
  select hashtextextended('{{channel}} ' || array_to_json(names)::text, 0)
$body$;

comment on function millrace.key_lock_id is 'Internal: the id of the lock on a kind or a dedup key.';
