create or replace function millrace.checked_name(what text, value text) returns text
language plpgsql
as $body$
declare
  name constant text collate "C" := value;
begin
  if name is null or octet_length(name) > 200 or starts_with(name, 'millrace.')
    or name !~ E'[^\\s\\u00A0\\u1680\\u2000-\\u200A\\u2028\\u2029\\u202F\\u205F\\u3000\\uFEFF]'
  then
    perform millrace.reject_argument(what, name, 'Pass 1 to 200 bytes that are not all white space, and do not begin with "millrace."');
  end if;
  return name;
end
$body$;

comment on function millrace.checked_name is
  'Internal. Returns the name of a kind, a queue or a signal, or raises an error.';
