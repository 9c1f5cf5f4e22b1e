-- compatible-from: 86
--
-- Suspended workflows have no due time either, and there may be millions, so `ready_claim` cannot find these jobs.
create index if not exists {{ready_refused}} on millrace.ready (kind)
  where due_at = 'infinity' and coalesce(reason, '') not in ('suspend', 'rerun', 'line');

comment on index millrace.ready_refused is 'Finds the jobs that wait for corrected code.';
