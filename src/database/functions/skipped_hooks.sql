-- The conditions are those of finished_hook. jobs.applyOptions may have added a hook after the end; that one was not skipped.
create or replace function millrace.skipped_hooks(since timestamptz) returns table (job_id text, kind text, finished_at timestamptz)
language sql stable
as $body$
  select f.job_id, f.kind, f.finished_at
  from millrace.finished f
  where f.state <> 'completed' and f.finished_at >= since
    and f.hook_id is null and f.superseded_by is null and f.decided_by is distinct from 'millrace migrate label'
    and (
      select millrace.readable(j.options) -> case f.state when 'dead' then 'whenDead' else 'whenCancelled' end ->> 'kind'
      from millrace.jobs j
      where j.id = f.job_id and j.options::text like '%"when%'
    ) is not null
    and not exists (select from millrace.journal e where e.job_id = f.job_id and e.at >= f.finished_at and e.note like 'options applied:%')
$body$;

comment on function millrace.skipped_hooks is 'Internal: jobs that ended without enqueueing their hook.';
