-- compatible-from: 1
--
-- Earlier releases do not delete logs with their jobs. prune_leftovers does that later.

create table millrace.logs (
  job_id text collate "C" not null,
  at timestamptz not null,
  run integer not null,
  line integer not null,
  message text not null,
  constraint {{logs_pkey}} primary key (job_id, run, line)
) with (
  autovacuum_vacuum_scale_factor = 0.02,
  autovacuum_vacuum_threshold = 5000
);

comment on table millrace.logs is 'The newest 1 000 lines that the runs of a job wrote with run.log (append_logs).';
comment on column millrace.logs.job_id is 'The job.';
comment on column millrace.logs.at is 'When the handler wrote the line.';
comment on column millrace.logs.run is 'The run that wrote it.';
comment on column millrace.logs.line is 'Its number within the run, from 1.';
comment on column millrace.logs.message is 'The text, at most 2 kB.';
comment on index millrace.logs_pkey is 'read_log reads the lines of a job in order; append_logs stores each once.';

alter table millrace.decisions add column if not exists job_count integer;

comment on column millrace.decisions.job_count is 'Of a change to jobs: how many it has changed. Null until that is known.';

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

comment on function millrace.payload_contains(json, jsonb) is 'Whether a payload contains the pattern, as with @>. It never fails.';
