create or replace function millrace.reject_argument(name text, value text, fix text) returns void
language plpgsql
as $body$
begin
  raise invalid_parameter_value using
    message = format('millrace: invalid %s %s', name, quote_nullable(millrace.truncate_text(value, 200))),
    hint = fix;
end
$body$;

comment on function millrace.reject_argument is 'Internal. Raises the error for an invalid argument.';
