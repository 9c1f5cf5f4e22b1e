-- compatible-from: 1
--
-- A resume or a new timing computes next_fire_at again, and must not move it before the start.

alter table millrace.schedules add column if not exists start_at timestamptz;

comment on column millrace.schedules.start_at is 'The option startAt: the schedule does not fire before this time. Null if it has none.';
