-- compatible-from: 1
--
-- A superseded job gets no hook, because its successor does the work.

alter table millrace.finished add column if not exists superseded_by text collate "C";

comment on column millrace.finished.superseded_by is
  'For a job that a newer input of its dedup key made obsolete: the job with that input.';

create or replace trigger {{finished_hook}}
  before insert on millrace.finished
  for each row
  when (new.state <> 'completed' and new.hook_id is null and new.superseded_by is null)
  execute function millrace.enqueue_hook();
