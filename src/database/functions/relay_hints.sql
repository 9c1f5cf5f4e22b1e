-- With `lease_ms`, it also takes or renews the lease. Returns `holder` if the client has the lease, `standby` if hints may
-- still be deferred, and otherwise `idle`. It waits for no row, so two calls may send the same hint.
create or replace function millrace.relay_hints(client text, lease_ms integer) returns text
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
declare
  lease millrace.relay_leases;
  left_ms float8;
  state text := 'idle';
  seen pg_snapshot;
  tids tid[];
  hints text[];
  deleted_count bigint := 0;
begin
  select * into lease from millrace.relay_leases l order by l.ends_at desc limit 1;
  lease.relayed := coalesce(lease.relayed, '1:1:');
  left_ms := coalesce(extract(epoch from lease.ends_at - clock_timestamp()) * 1000, 0);
  if left_ms > 0 then
    state := case when lease.holder = client then 'holder' else 'standby' end;
  elsif lease.ends_at is not null then
    -- Before the hints are read: a transaction that has released its locks is visible.
    perform from pg_locks l
    where l.mode = 'RowExclusiveLock'
      and l.relation = (select t.typrelid from pg_type t where t.oid = pg_typeof(null::millrace.deferred_hints))
      and l.database = (select d.oid from pg_database d where d.datname = current_database());
    if found then
      state := 'standby';
    end if;
  end if;

  select pg_current_snapshot(), coalesce(array_agg(h.ctid), '{}'), array_agg(h.hint) into seen, tids, hints
  from (
    select d.ctid, d.hint from millrace.deferred_hints d where d.transaction_id >= pg_snapshot_xmax(lease.relayed)
    union all
    select d.ctid, d.hint from millrace.deferred_hints d where d.transaction_id = any (array(select pg_snapshot_xip(lease.relayed)))
  ) h;
  if hints is not null then
    delete from millrace.deferred_hints
    where ctid = any (array(select d.ctid from millrace.deferred_hints d where d.ctid = any (tids) for update skip locked));
    get diagnostics deleted_count = row_count;
    -- Of the hints `due <time> <queue>` of one queue, only the earliest is needed.
    perform pg_notify('{{channel}}', (array_agg(hint order by length(hint), hint collate "C"))[1])
    from unnest(hints) hint
    where (select pg_notification_queue_usage() < 0.5)
    group by regexp_replace(hint collate "C", '^due \d+ ', 'due ');
  end if;

  -- The holder renews four times a second, and others take over when it has stopped. A distant end means that the clock was set back.
  if lease_ms is null or left_ms between (case state when 'holder' then lease_ms - 250 else 500 end) and 60000 then
    return state;
  end if;
  if pg_notification_queue_usage() >= 0.5 then
    return state;
  end if;
  delete from millrace.relay_leases where ctid = any (array(
    select l.ctid from millrace.relay_leases l where l.ends_at between lease.ends_at - interval '1 minute' and lease.ends_at for update skip locked
  ));
  -- A skipped hint must be read again, in case the call that has locked it fails.
  insert into millrace.relay_leases values (
    clock_timestamp() + lease_ms * interval '1 millisecond', client,
    case when deleted_count = cardinality(tids) then seen else lease.relayed end
  );
  perform pg_notify('{{channel}}', 'relay');
  return 'holder';
end
$body$;

comment on function millrace.relay_hints is
  'Internal. Sends the deferred notifications of committed transactions, and renews the relay lease.';
