-- A plain enqueue for triggers and other languages. It reads the database's clock, because a trigger has no other.
-- It applies the queue's default retry, so that a job of an at-most-once queue cannot run twice. A role that may not read
-- `queues` can still enqueue. A full notification queue would fail the commit, so no hint is sent while that is more than
-- half full. Workers then find the job by polling.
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
  policy record;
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

  policy := millrace.published_policy(kind, queue);

  insert into millrace.jobs as j (id, kind, queue, payload, priority, created_at, options)
  values (made, kind, queue, payload, priority, now_ms, policy.options)
  on conflict on constraint {{jobs_pkey}} do nothing;
  if found then
    insert into millrace.ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
    values (made, queue, kind, due, policy.lease_ms, 0, 0, priority);
    if due <= now_ms + interval '30 seconds' and pg_notification_queue_usage() < 0.5 then
      perform millrace.notify_hint('due ' || floor(extract(epoch from due) * 1000)::bigint || ' ' || queue);
    end if;
  else
    perform millrace.check_id_kind(made, made, kind);
  end if;
  return made;
end
$body$;

comment on function millrace.enqueue is
  'Enqueues a job in the current transaction and returns its id. If a job with this id already exists, nothing changes. The job gets the `retry`, `timeout`, `lease` and hooks of its published kind.';
