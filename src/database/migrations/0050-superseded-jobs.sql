-- compatible-from: 1
--
-- A superseded job gets no hook, because its successor does the work.

alter table millrace.finished add column if not exists superseded_by text collate "C";

comment on column millrace.finished.superseded_by is 'The job with a newer input of the key, for which this one was cancelled (supersede_jobs).';

create or replace trigger {{finished_hook}}
  before insert on millrace.finished
  for each row
  when (new.state <> 'completed' and new.hook_id is null and new.superseded_by is null)
  execute function millrace.enqueue_hook();
