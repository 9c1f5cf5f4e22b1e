-- json accepts values that jsonb rejects. One such payload must not fail a search among others.
create or replace function millrace.payload_contains(payload json, pattern jsonb) returns boolean
language plpgsql immutable strict
as $body$
begin
  return payload::jsonb @> pattern;
exception when data_exception or program_limit_exceeded or feature_not_supported or statement_too_complex then
  begin
    -- Outside of strings, an exponent is cut to four digits. No JavaScript number equals the result.
    return regexp_replace(
      millrace.readable(payload)::text, $re$("(?:[^"\\]|\\.)*")|([eE][+-]?[1-9]\d{3})\d+$re$, $re$\1\2$re$, 'g'
    )::jsonb @> pattern;
  exception when data_exception or program_limit_exceeded or feature_not_supported or statement_too_complex then
    return false;
  end;
end
$body$;

comment on function millrace.payload_contains is
  'Internal: implements the `input` filter. Like `@>`, but it does not fail on a payload that `jsonb` rejects.';
