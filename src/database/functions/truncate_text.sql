-- In a SQL_ASCII database, `left` would split a character, and a Unicode escape is an error.
create or replace function millrace.truncate_text(value text, max_bytes integer) returns text
language plpgsql stable strict
as $body$
declare
  bytes constant bytea := convert_to(value, 'UTF8');
  mark constant bytea := case when getdatabaseencoding() in ('UTF8', 'SQL_ASCII') then decode('e280a6', 'hex') else '...' end
    || ' [truncated]'::bytea;
  kept integer := max_bytes - length(mark);
begin
  if length(bytes) <= max_bytes then
    return value;
  end if;
  while get_byte(bytes, kept) between 128 and 191 loop
    kept := kept - 1;
  end loop;
  return convert_from(substr(bytes, 1, kept) || mark, 'UTF8');
end
$body$;

comment on function millrace.truncate_text is 'Internal: truncates text to a number of bytes.';
