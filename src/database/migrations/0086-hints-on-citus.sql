-- compatible-from: 1
--
-- A transaction that notifies holds a server-wide lock until its commit ends. On Citus, that is when every node has
-- responded. So there, every transaction defers its hints while a client holds the relay lease (ADR 76).

create or replace function millrace.has_leasing_worker() returns boolean
language plpgsql
set enable_seqscan = on
as $body$
begin
  return exists (select from millrace.workers w where w.seen_at > now() - interval '2 minutes' and w.schema_version >= 86);
end
$body$;

comment on function millrace.has_leasing_worker is 'Internal. Whether a worker is live that always requests the relay lease on Citus.';

create or replace function millrace.send_hint(hint text) returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set enable_seqscan = off
as $body$
declare
  is_citus constant boolean := current_setting('citus.version', true) is not null;
  lease_ends_at timestamptz;
  ignored text;
begin
  -- Without Citus, one transaction at a time notifies by itself, so a lone one has no delay. pg_notify rejects an oversized payload.
  if (is_citus or not pg_try_advisory_xact_lock(hashtext('{{channel}}'), 0)) and octet_length(hint) < 8000 then
    -- A statement that calls add_job for many rows repeats its hint.
    if current_setting('{{channel}}.last_hint', true) = hint then
      return;
    end if;
    ignored := set_config('{{channel}}.last_hint', hint, true);
    select l.ends_at into lease_ends_at from millrace.relay_leases l order by l.ends_at desc limit 1;
    -- An old snapshot does not show the renewals since, so it relies on the workers that it shows.
    if is_citus and lease_ends_at > now() and current_setting('transaction_isolation') <> 'read committed' then
      if millrace.has_leasing_worker() then
        lease_ends_at := 'infinity';
      end if;
    end if;
    if lease_ends_at > clock_timestamp() then
      insert into millrace.deferred_hints values (pg_current_xact_id(), hint);
      -- Checked again, because relay_hints knows of this transaction only since the insert has locked the table.
      if lease_ends_at > clock_timestamp() then
        return;
      end if;
    end if;
  end if;
  ignored := pg_notify('{{channel}}', hint);
end
$body$;

create or replace function millrace.check_deferred_hint() returns trigger
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $body$
begin
  if millrace.has_worker_without_relay()
    or current_setting('transaction_isolation') <> 'read committed' and clock_timestamp() > now() + interval '1 second'
      and current_setting('citus.version', true) is null
  then
    perform pg_notify('{{channel}}', new.hint) where pg_notification_queue_usage() < 0.5;
  end if;
  return null;
end
$body$;

create or replace function millrace.notify_hint(hint text) returns void
language plpgsql
as $body$
declare
  ignored text;
begin
  if current_setting('citus.version', true) is null then
    ignored := pg_notify('{{channel}}', hint);
  else
    ignored := millrace.send_hint(hint);
  end if;
end
$body$;

comment on function millrace.notify_hint is 'Internal. Notifies workers on commit. Only on Citus, it defers that like send_hint.';

-- Roles that may call the following functions must not need a new grant. Any role can notify anyway.
grant execute on function millrace.notify_hint, millrace.send_hint to public;

create or replace function millrace.announce_hold() returns trigger
language plpgsql
as $body$
begin
  if new.held_until is distinct from old.held_until and pg_notification_queue_usage() < 0.5 then
    perform millrace.notify_hint('hold ' || new.queue);
  end if;
  return null;
end
$body$;

create or replace function millrace.enqueue_hook() returns trigger
language plpgsql
set enable_seqscan = off
as $body$
declare
  now_ms constant bigint := floor(extract(epoch from new.finished_at) * 1000);
  entropy bytea;
  hook json;
  hook_priority smallint;
begin
  select millrace.readable(j.options) -> case new.state when 'dead' then 'whenDead' else 'whenCancelled' end
  into hook
  from millrace.jobs j
  where j.id = new.job_id and j.options is not null;
  if hook ->> 'kind' is null or hook ->> 'queue' is null then
    return new;
  end if;
  -- The label command cancels the jobs in a copy of another environment. A job that has ended already keeps its hook.
  if new.decided_by = 'millrace migrate label' or (select true from millrace.finished f where f.job_id = new.job_id) then
    return new;
  end if;

  -- A ULID: 48 bits of time, then 80 random bits.
  entropy := sha256(uuid_send(gen_random_uuid()));
  select string_agg(
    substr(
      '0123456789ABCDEFGHJKMNPQRSTVWXYZ',
      (case when n < 10 then now_ms >> (5 * (9 - n)) else get_byte(entropy, n) end & 31)::integer + 1,
      1
    ),
    '' order by n
  )
  into new.hook_id
  from generate_series(0, 25) n;
  hook_priority := coalesce(substring(hook ->> 'priority' from '^\d$')::smallint, 5);

  insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options)
  select
    new.hook_id, hook ->> 'kind', hook ->> 'queue',
    json_build_object(
      'id', j.id, 'kind', j.kind, 'input', j.payload,
      'reason', case new.state when 'dead' then coalesce(new.reason, 'failed') else 'cancelled' end, 'error', new.error
    ),
    hook_priority, new.finished_at, hook -> 'options'
  from millrace.jobs j
  where j.id = new.job_id;
  insert into millrace.ready (job_id, queue, kind, priority, due_at, lease_ms, run, failures)
  values (
    new.hook_id, hook ->> 'queue', hook ->> 'kind', hook_priority, new.finished_at,
    coalesce(substring(hook #>> '{options,leaseMs}' from '^\d{1,10}$')::bigint, 60000), 0, 0
  );
  if pg_notification_queue_usage() < 0.5 then
    perform millrace.notify_hint('due ' || now_ms || ' ' || (hook ->> 'queue'));
  end if;
  return new;
end
$body$;

create or replace function millrace.enqueue(
  kind text,
  payload json default 'null',
  queue text default 'default',
  priority integer default 5,
  due_at timestamptz default null,
  id text default null
) returns text
language plpgsql
as $body$
declare
  now_ms constant timestamptz := date_trunc('milliseconds', clock_timestamp());
  due constant timestamptz := greatest(now_ms, date_trunc('milliseconds', due_at));
  alphabet constant text := '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
  entropy constant text := replace(gen_random_uuid()::text, '-', '');
  parts bigint[];
  made text := '';
  policy json;
begin
  if coalesce(btrim(kind, E' \t\n\r\f\v'), '') = '' or octet_length(kind) > 200 or starts_with(kind, 'millrace.') then
    raise exception 'millrace: % cannot be a kind: 1 to 200 bytes, not only white space, not beginning with "millrace."', quote_nullable(kind)
      using errcode = '22023';
  end if;
  if coalesce(btrim(queue, E' \t\n\r\f\v'), '') = '' or octet_length(queue) > 200 or starts_with(queue, 'millrace.') then
    raise exception 'millrace: % cannot be a queue: 1 to 200 bytes, not only white space, not beginning with "millrace."', quote_nullable(queue)
      using errcode = '22023';
  end if;
  if priority is null or priority not between 0 and 9 then
    raise exception 'millrace: priority % is not between 0 and 9; 0 comes first', priority using errcode = '22023';
  end if;
  if payload is null then
    raise exception 'millrace: payload is NULL; pass the json value null for none' using errcode = '22004';
  end if;
  if id is null then
    -- A ULID: 48 bits of time, then 80 random bits. The first and the last 40 bits of a version 4 UUID
    -- are random, its version and variant lie between.
    parts := array[
      floor(extract(epoch from now_ms) * 1000)::bigint,
      ('x' || lpad(substr(entropy, 1, 10), 16, '0'))::bit(64)::bigint,
      ('x' || lpad(substr(entropy, 23, 10), 16, '0'))::bit(64)::bigint
    ];
    for part in 1 .. 3 loop
      for digit in reverse case part when 1 then 9 else 7 end .. 0 loop
        made := made || substr(alphabet, ((parts[part] >> (5 * digit)) & 31)::integer + 1, 1);
      end loop;
    end loop;
  elsif id !~ '^[0-7][0-9A-HJKMNP-TV-Z]{25}$' then
    raise exception 'millrace: % is not a ULID in canonical text; leave id out to have one made', quote_nullable(id) using errcode = '22023';
  else
    made := id;
  end if;

  if has_table_privilege(pg_typeof(null::millrace.queues)::text, 'select') then
    select format(
      '{"failures":%s,"crashes":%s}', coalesce(q.defaults #> '{retry,failures}', '10'), q.defaults #> '{retry,crashes}'
    )::json
    into policy
    from millrace.queues q
    where q.queue = $3 and q.defaults #> '{retry,crashes}' is not null;
  end if;

  insert into millrace.jobs as j (id, kind, queue, payload, priority, created_at, options)
  values (made, kind, queue, payload, priority, now_ms, policy)
  on conflict on constraint {{jobs_pkey}} do nothing;
  if found then
    insert into millrace.ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
    values (made, queue, kind, due, 60000, 0, 0, priority);
    if due <= now_ms + interval '30 seconds' and pg_notification_queue_usage() < 0.5 then
      perform millrace.notify_hint('due ' || floor(extract(epoch from due) * 1000)::bigint || ' ' || queue);
    end if;
  end if;
  return made;
end
$body$;

create or replace function millrace.enqueue_in_group(
  group_name text,
  kind text,
  payload json default 'null',
  queue text default 'default',
  priority integer default 5,
  due_at timestamptz default null,
  id text default null
) returns text
language plpgsql
as $body$
declare
  now_ms constant timestamptz := date_trunc('milliseconds', clock_timestamp());
  due constant timestamptz := greatest(now_ms, date_trunc('milliseconds', due_at));
  alphabet constant text := '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
  entropy constant text := replace(gen_random_uuid()::text, '-', '');
  parts bigint[];
  stored constant text := queue || coalesce(E'\x1F' || group_name, '');
  made text := '';
  policy json;
begin
  if coalesce(btrim(kind, E' \t\n\r\f\v'), '') = '' or octet_length(kind) > 200 or starts_with(kind, 'millrace.') then
    raise exception 'millrace: % cannot be a kind: 1 to 200 bytes, not only white space, not beginning with "millrace."', quote_nullable(kind)
      using errcode = '22023';
  end if;
  if coalesce(btrim(queue, E' \t\n\r\f\v'), '') = '' or octet_length(queue) > 200 or starts_with(queue, 'millrace.') then
    raise exception 'millrace: % cannot be a queue: 1 to 200 bytes, not only white space, not beginning with "millrace."', quote_nullable(queue)
      using errcode = '22023';
  end if;
  if group_name = '' or octet_length(group_name) > 200 or strpos(group_name || queue, E'\x1F') > 0 then
    raise exception 'millrace: % cannot be a group of queue %: 1 to 200 bytes, and neither may contain U+001F; pass NULL for no group',
      quote_nullable(group_name), quote_nullable(queue) using errcode = '22023';
  end if;
  if priority is null or priority not between 0 and 9 then
    raise exception 'millrace: priority % is not between 0 and 9; 0 comes first', priority using errcode = '22023';
  end if;
  if payload is null then
    raise exception 'millrace: payload is NULL; pass the json value null for none' using errcode = '22004';
  end if;
  if id is null then
    -- A ULID: 48 bits of time, then 80 random bits. The first and the last 40 bits of a version 4 UUID
    -- are random, its version and variant lie between.
    parts := array[
      floor(extract(epoch from now_ms) * 1000)::bigint,
      ('x' || lpad(substr(entropy, 1, 10), 16, '0'))::bit(64)::bigint,
      ('x' || lpad(substr(entropy, 23, 10), 16, '0'))::bit(64)::bigint
    ];
    for part in 1 .. 3 loop
      for digit in reverse case part when 1 then 9 else 7 end .. 0 loop
        made := made || substr(alphabet, ((parts[part] >> (5 * digit)) & 31)::integer + 1, 1);
      end loop;
    end loop;
  elsif id !~ '^[0-7][0-9A-HJKMNP-TV-Z]{25}$' then
    raise exception 'millrace: % is not a ULID in canonical text; leave id out to have one made', quote_nullable(id) using errcode = '22023';
  else
    made := id;
  end if;

  if has_table_privilege(pg_typeof(null::millrace.queues)::text, 'select') then
    select format(
      '{"failures":%s,"crashes":%s}', coalesce(q.defaults #> '{retry,failures}', '10'), q.defaults #> '{retry,crashes}'
    )::json
    into policy
    from millrace.queues q
    where q.queue = $4 and q.defaults #> '{retry,crashes}' is not null;
  end if;

  insert into millrace.jobs as j (id, kind, queue, payload, priority, created_at, options)
  values (made, kind, stored, payload, priority, now_ms, policy)
  on conflict on constraint {{jobs_pkey}} do nothing;
  if found then
    insert into millrace.ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
    values (made, stored, kind, due, 60000, 0, 0, priority);
    if due <= now_ms + interval '30 seconds' and pg_notification_queue_usage() < 0.5 then
      perform millrace.notify_hint('due ' || floor(extract(epoch from due) * 1000)::bigint || ' ' || stored);
    end if;
  end if;
  return made;
end
$body$;

create or replace function millrace.repair_outbox(outbox text) returns integer
language plpgsql
as $body$
declare
  declared_halts constant boolean := (select (k.declaration -> 'outbox' ->> 'halts')::boolean from millrace.kinds k where k.kind = outbox);
  message record;
  repaired integer := 0;
begin
  -- A sender that committed now would get a position between these.
  lock table millrace.outbox_line in exclusive mode;
  for message in
    with stranded as (select s.job_id collate "C" as job_id, s.key collate "C" as key from millrace.stranded_messages() s where s.kind = outbox)
    select s.job_id, s.key, s.job_id as sort_id, null::bigint as position, coalesce(i.due_at, j.created_at) as due_at,
      coalesce(i.halts, declared_halts, false) as halts
    from stranded s
    join millrace.jobs j on j.id = s.job_id
    left join (select distinct on (job_id) * from millrace.outbox_inbox order by job_id, arrival desc) i on i.job_id = s.job_id
    union all
    select l.job_id, l.key, max(l.job_id) over (partition by l.key order by l.position), l.position, l.due_at, l.halts
    from millrace.outbox_line l
    where l.kind = outbox and not l.is_over and l.key in (select key from stranded)
    order by sort_id, position
  loop
    insert into millrace.outbox_line (job_id, kind, key, due_at, halts)
    values (message.job_id, outbox, message.key, message.due_at, message.halts)
    on conflict (job_id) do update set position = default;
    continue when message.position is not null;
    insert into millrace.outbox_inbox (job_id, kind, key, due_at, halts, sent_at)
    values (message.job_id, outbox, message.key, message.due_at, message.halts, null);
    repaired := repaired + 1;
  end loop;
  perform millrace.notify_hint('outbox') where pg_notification_queue_usage() < 0.5;
  return repaired;
end
$body$;
