-- Payloads are kept as they were given, also with U+0000 or half of a surrogate pair, which JSON writes
-- as an escape and text cannot hold. One such payload fails every query that reads a member of it.
create or replace function millrace.readable(document json) returns json
language plpgsql immutable strict parallel safe
as $body$
declare
  written constant text := document::text;
begin
  if written !~ $re$\\u(0000|[dD][89a-fA-F])$re$ then
    return document;
  end if;
  -- Escape by escape, two that make one character together: a backslash may itself be escaped.
  return (
    select string_agg(case when part[1] ~ $re$^\\u(0000|[dD][89a-fA-F]..)$$re$ then $re$\ufffd$re$ else part[1] end, '' order by place)
    from regexp_matches(written, $re$[^\\]+|\\u[dD][89abAB]..\\u[dD][c-fC-F]..|\\u....|\\.$re$, 'g') with ordinality as found (part, place)
  )::json;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.readable to public;

comment on function millrace.readable is
  'Returns a payload, result or attachment whose fields can safely be read as text. Characters that JSON allows and PostgreSQL text does not are replaced with U+FFFD.';
