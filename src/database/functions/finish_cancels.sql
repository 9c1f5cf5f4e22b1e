-- Security definer: before PostgreSQL 18, a deferred trigger runs as the role that commits, which may have reached
-- cancel_job through a function of another role. Attached to another table it does nothing, so it grants no access.
create or replace function millrace.finish_cancels() returns trigger
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set enable_seqscan = off
as $body$
declare
  own_id constant text := pg_current_xact_id()::text;
  now_ms constant timestamptz := date_trunc('milliseconds', clock_timestamp());
  -- The commit does not wait until a million children are cancelled. Workers scan for the rest, and for locked ones.
  children_left integer := 1000;
  ended text[] := '{}';
  next_index integer := 1;
  request record;
  link record;
begin
  if pg_typeof(new) <> pg_typeof(null::millrace.deferred_cancels) then
    return null;
  end if;
  -- The first call handles all rows, because it must lock leases in id order, as settlements do.
  perform from millrace.deferred_cancels d where (d.transaction_id, d.key_lock, d.job_id) = (own_id, new.key_lock, new.job_id);
  if not found then
    return null;
  end if;
  for request in
    with deleted as (delete from millrace.deferred_cancels d where d.transaction_id = own_id returning d.job_id, d.decided_by, d.why)
    select * from deleted order by job_id
  loop
    perform millrace.apply_cancel(request.job_id, request.decided_by, request.why, true);
    -- The lock keeps a retry from coming in between.
    perform from millrace.finished f where f.job_id = request.job_id and (f.state = 'cancelled') is true for key share skip locked;
    continue when not found;
    ended := array_append(ended, request.job_id);

    select c.parent_id, c.name into link
    from millrace.children c
    where c.child_id = request.job_id and num_nulls(c.outcome) = 1
    for update skip locked;
    continue when not found;
    update millrace.children c set outcome = 'cancelled', finished_at = now_ms where c.child_id = request.job_id;
    -- A sibling that ends now still sees this child as live, and sends no signal. So the parent always gets one, which
    -- wake_jobs keeps until the call has no open child.
    perform from millrace.signals s where s.job_id = link.parent_id and s.name = link.name and s.is_of_child limit 1 for key share skip locked;
    if not found then
      insert into millrace.signals (job_id, name, sent_at, is_of_child, is_new) values (link.parent_id, link.name, now_ms, true, true);
    end if;
    perform millrace.send_hint('signals') where pg_notification_queue_usage() < 0.5;
  end loop;

  while next_index <= cardinality(ended) and children_left > 0 loop
    for link in
      select c.child_id from millrace.children c
      where c.parent_id = ended[next_index] and c.outcome is null
      order by c.name, c.position
      limit children_left
      for update skip locked
    loop
      children_left := children_left - 1;
      continue when coalesce(
        (
          select true from millrace.ready r, (values (1), (2)) twice where r.job_id = any (array[link.child_id]) and r.job_id between link.child_id and link.child_id order by r.job_id limit 1
          for update skip locked
        ),
        (select true from millrace.leases l where l.job_id = link.child_id for no key update skip locked)
      ) is null;
      if millrace.apply_cancel(link.child_id, null, 'its parent has ended', true) = 'pending' then
        ended := array_append(ended, link.child_id);
      end if;
      update millrace.children c set outcome = 'cancelled', finished_at = now_ms where c.child_id = link.child_id;
    end loop;
    next_index := next_index + 1;
  end loop;
  return null;
end
$body$;

comment on function millrace.finish_cancels is
  'Internal: applies the rows of `deferred_cancels` when their transaction commits.';
