-- Statements search the text of the options, so it has the field order of the client, and no spaces.
-- Besides the settings, the argument may have `halts`, from the declaration of an outbox.
create or replace function millrace.policy_fields(settings jsonb) returns text
language plpgsql stable
as $body$
declare
  backoff text;
  keep text;
begin
  if not jsonb_exists_any(settings, '{failures,backoff}') then
    settings := settings || case when settings -> 'halts' = 'true' then '{"failures":600}'::jsonb else '{"failures":50}' end;
    backoff := '"capMs":600000';
  elsif settings -> 'backoff' is not null then
    backoff := concat_ws(',',
      '"type":' || nullif((settings #> '{backoff,type}')::text, '"exponential"'),
      '"baseMs":' || nullif(settings #>> '{backoff,baseMs}', '1000'),
      '"factor":' || nullif(settings #>> '{backoff,factor}', '2'),
      '"capMs":' || nullif(settings #>> '{backoff,capMs}', '3600000'),
      '"jitter":' || nullif(settings #>> '{backoff,jitter}', '0.5')
    );
  end if;
  if jsonb_exists_any(settings, '{keepCompleted,keepCancelled,keepDead}') then
    keep := concat_ws(',',
      '"completed":' || nullif((settings -> 'keepCompleted')::text, '604800000'),
      '"cancelled":' || nullif((settings -> 'keepCancelled')::text, '604800000'),
      '"dead":' || nullif((settings -> 'keepDead')::text, '2592000000')
    );
  end if;
  return nullif(concat_ws(',',
    '"failures":' || nullif(settings ->> 'failures', '10'),
    '"crashes":' || (settings ->> 'crashes'),
    '"leaseMs":' || nullif(settings ->> 'leaseMs', '60000'),
    '"timeoutMs":' || (settings ->> 'timeoutMs'),
    '"backoff":{' || nullif(backoff, '') || '}',
    '"keep":{' || nullif(keep, '') || '}',
    '"cost":' || nullif(settings ->> 'cost', '1')
  ), '');
end
$body$;

comment on function millrace.policy_fields is 'Internal. The fields of jobs.options for these settings, or null.';
