-- A ULID. The microseconds follow the milliseconds, so that the jobs of one statement are claimed in the order of the calls.
create or replace function millrace.new_job_id(at timestamptz) returns text
language plpgsql
as $body$
declare
  alphabet constant text := '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
  micros constant bigint := extract(epoch from at) * 1000000;
  bits constant bigint := ((micros / 1000) << 10) + micros % 1000;
  id text := '';
begin
  for shift in reverse 55 .. 0 by 5 loop
    id := id || substr(alphabet, ((bits >> shift) & 31)::integer + 1, 1);
  end loop;
  -- Bytes 7 to 9 of a UUID have its version and variant.
  return id || translate(
    upper(left(encode(overlay(uuid_send(gen_random_uuid()) placing '' from 7 for 3), 'base64'), 14) collate "C"), 'ILOU+/', '012345'
  );
end
$body$;

comment on function millrace.new_job_id is 'Internal. A new job id.';
