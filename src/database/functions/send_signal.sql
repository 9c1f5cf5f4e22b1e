-- Runs in the caller's transaction, which may stay open for long. So it locks no row that a worker waits for: a locked
-- lease would block the settlements of its whole worker.
-- With anycompatible, one function accepts json, jsonb and untyped literals.
create or replace function millrace.send_signal(
  kind text,
  name text,
  data anycompatible default null::text,
  job_id text default null,
  dedup_key text default null,
  signal_id text default null
) returns integer
language plpgsql
set enable_seqscan = off
as $body$
#variable_conflict use_column
declare
  of_kind alias for kind;
  of_id alias for job_id;
  of_key alias for dedup_key;
  signal_name alias for name;
  signal_value constant json := data::text::json;
  -- The same key as that of mill.signal, which counts the name in UTF-16 code units.
  signal_key constant text := case when signal_id is not null then 'id:' || (
    select sum(case when byte >= 240 then 2 when byte not between 128 and 191 then 1 end)
    from convert_to(left(signal_name, 200), 'UTF8') bytes, generate_series(0, length(bytes) - 1) n, get_byte(bytes, n) byte
  ) || ':' || name || ':' || signal_id end;
  declared jsonb;
  locked text[] := array_remove(array[of_id], null);
  live text[];
  retriable text;
begin
  perform millrace.checked_name('kind', kind), millrace.checked_name('signal name', name);
  if num_nonnulls(job_id, dedup_key) <> 1 then
    raise exception 'millrace: job_id is % and dedup_key is %; pass exactly one of them', quote_nullable(job_id), quote_nullable(dedup_key)
      using errcode = '22023';
  end if;
  if job_id !~ '^[0-7][0-9A-HJKMNP-TV-Z]{25}$' then
    raise exception 'millrace: % is not a job id; pass the id that add_job returned, or use dedup_key', quote_nullable(job_id)
      using errcode = '22023';
  end if;
  if octet_length(dedup_key) not between 1 and 1000 then
    raise exception 'millrace: dedup_key has % bytes; pass 1 to 1000', octet_length(dedup_key) using errcode = '22023';
  end if;
  if octet_length(signal_id) not between 1 and 1000 then
    raise exception 'millrace: signal_id has % bytes; pass 1 to 1000, or NULL for none', octet_length(signal_id) using errcode = '22023';
  end if;

  -- Workers of release 0.2.0 publish no kinds, so an unknown kind accepts any signal.
  select k.declaration -> 'signals' into declared from millrace.kinds k where k.kind = of_kind;
  if not jsonb_exists(declared, split_part(name, ':', 1)) then
    raise exception 'millrace: the kind % has no signal %, only %; declare it with "signals" in defineJob(), and start a worker',
      quote_literal(kind), quote_literal(name), declared using errcode = '22023';
  end if;

  -- A job that ends after an empty receive needs its lock alone. So a job that is live once the lock is held gets the signal.
  loop
    perform pg_advisory_xact_lock_shared(millrace.signal_lock_id(of_kind, id)) from unnest(locked) id;
    -- Each branch reads all tables in one snapshot, so it cannot miss a job that moves between them.
    if of_id is not null then
      select
        case when f.state is null then array[j.id] end,
        case when f.state = 'dead' or f.state = 'cancelled' and (select true from millrace.children c where c.child_id = of_id) then j.id end
      into live, retriable
      from millrace.jobs j, (select (select e.state from millrace.finished e where e.job_id = of_id) as state) f
      where j.id = of_id and (j.kind = of_kind) is true;
    else
      select
        array(
          select r.job_id from millrace.ready r where r.kind = of_kind and r.dedup_key = of_key
          union all
          select l.job_id from millrace.leases l where l.kind = of_kind and l.dedup_key = of_key
        ),
        (
          select newest.id
          from (
            select j.id from millrace.jobs j
            where j.kind = of_kind and j.dedup_key between of_key and of_key
            order by j.dedup_key desc, j.id desc
            limit 1
          ) newest
          where (select f.state from millrace.finished f where f.job_id = newest.id) = 'dead'
        )
      into live, retriable;
    end if;
    exit when live is null or live <@ locked;
    locked := live;
  end loop;

  insert into millrace.signals (job_id, name, sent_at, is_of_child, is_new, value, key)
  select receiver, signal_name, date_trunc('milliseconds', clock_timestamp()), false, true, signal_value, signal_key
  from unnest(array_append(live, retriable)) receiver
  where receiver is not null
  order by receiver collate "C"
  on conflict (job_id, key) where key is not null do nothing;
  if found and pg_notification_queue_usage() < 0.5 then
    perform millrace.send_hint('signals');
  end if;
  -- Not an error: the name may be right, and the job may have ended.
  if declared is null and live[1] is null and retriable is null then
    raise warning 'millrace: no job got the signal, and no worker has published the kind %; check its name with `millrace kinds`', quote_literal(kind);
  end if;
  return coalesce(cardinality(live), 0);
end
$body$;

comment on function millrace.send_signal is
  'Sends a signal in the current transaction, by job id or dedup key. Returns the number of pending and running jobs that have it.';
