-- compatible-from: 1
--
-- A job with a group has the name of its queue, U+001F and the group in the column queue. The view shows the two apart.
-- enqueue_in_group repeats enqueue instead of sharing its code: a role that may call only enqueue must keep working.

create or replace view millrace.all_jobs as
  select
    r.job_id as id, r.kind, split_part(r.queue, E'\x1F', 1) as queue, 'pending'::text as state,
    case
      when r.reason = 'pause' then 'paused'
      when r.reason = 'suspend' then 'suspended'
      when r.reason in ('retry', 'recover') then 'retrying'
      else 'scheduled or due'
    end as detail,
    r.priority, r.run, r.failures, r.due_at, r.expires_at,
    null::text as worker, null::timestamptz as started_at, null::timestamptz as lease_ends_at, null::timestamptz as finished_at,
    (select j.created_at from millrace.jobs j where j.id = r.job_id) as created_at,
    (select j.payload from millrace.jobs j where j.id = r.job_id) as payload,
    null::json as result,
    (select e.error from millrace.journal e where e.job_id = r.job_id and e.error is not null order by e.id desc limit 1) as last_error,
    case when strpos(r.queue, E'\x1F') > 0 then substr(r.queue, strpos(r.queue, E'\x1F') + 1) end as group_name
  from millrace.ready r
  union all
  select
    l.job_id, l.kind, split_part(l.queue, E'\x1F', 1), 'running', null,
    l.priority, l.run, l.failures, l.due_at, l.expires_at,
    l.worker, l.started_at, l.lease_ends_at, null,
    (select j.created_at from millrace.jobs j where j.id = l.job_id),
    (select j.payload from millrace.jobs j where j.id = l.job_id),
    null::json,
    (select e.error from millrace.journal e where e.job_id = l.job_id and e.error is not null order by e.id desc limit 1),
    case when strpos(l.queue, E'\x1F') > 0 then substr(l.queue, strpos(l.queue, E'\x1F') + 1) end
  from millrace.leases l
  union all
  select
    f.job_id, f.kind, split_part(f.queue, E'\x1F', 1), f.state, f.reason,
    (select j.priority from millrace.jobs j where j.id = f.job_id), f.run, f.failures, null, null,
    f.worker, f.started_at, null, f.finished_at,
    (select j.created_at from millrace.jobs j where j.id = f.job_id),
    (select j.payload from millrace.jobs j where j.id = f.job_id),
    f.result,
    coalesce(
      f.error,
      (select e.error from millrace.journal e where e.job_id = f.job_id and e.error is not null order by e.id desc limit 1)
    ),
    case when strpos(f.queue, E'\x1F') > 0 then substr(f.queue, strpos(f.queue, E'\x1F') + 1) end
  from millrace.finished f;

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
      perform pg_notify('{{channel}}', 'due ' || floor(extract(epoch from due) * 1000)::bigint || ' ' || stored);
    end if;
  end if;
  return made;
end
$body$;

comment on function millrace.enqueue_in_group(text, text, json, text, integer, timestamptz, text) is 'Enqueues a job with a group in the caller''s transaction and returns its id. The other parameters are those of enqueue.';
