-- jobs.applyOptions sets the slot to 'moving'. Such rows are not counted, so they take the free slots one by one.
create or replace function millrace.release_slot() returns trigger
language plpgsql
set enable_seqscan = off
as $body$
declare
  target constant text := split_part(new.queue, E'\x1F', 1);
  is_kept boolean;
  has_room boolean;
begin
  if new.slot = 'moving' then
    -- A slot of the whole queue is valid in each of its groups.
    select bool_or(c.place = 0 and target = split_part(old.queue, E'\x1F', 1)), bool_and(c.running < c.concurrency) into is_kept, has_room
    from millrace.limit_capacity(target, array[target, new.queue], null, false, null) c
    where c.counts_jobs and c.concurrency is not null;
  end if;
  -- A claim may be taking the free slot, so count again under its lock. After one timeout, no further row waits.
  if has_room and not is_kept and current_setting('{{channel}}.limits_busy', true) is distinct from 'on' then
    select bool_and(c.running < c.concurrency) into is_kept
    from millrace.limit_capacity(target, array[target, new.queue], null, true, null) c
    where c.counts_jobs and c.concurrency is not null;
    if is_kept is null then perform set_config('{{channel}}.limits_busy', 'on', true); end if;
  end if;
  update millrace.ready set slot = case when is_kept then 'own' end where job_id = new.job_id;
  return null;
end
$body$;

comment on function millrace.release_slot is
  'Internal: frees or transfers the slot of a job that moves to another queue or group.';
