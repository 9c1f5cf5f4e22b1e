import { Client } from 'pg'
import { runSql } from '../../support/sql.ts'
import type { JobEnd, Lease } from './history.ts'

const NOW = `date_part('epoch', clock_timestamp()) * 1000`
const msOf = (time: string): string => `date_part('epoch', ${time}) * 1000`

// The rows commit with the statement that changes the lease, whichever release sent it.
const AUDIT = `
  create table lease_log (
    job text, run int, worker text, stored_queue text, due_at float8, sent_at float8, started_at float8,
    inserted_at float8, deleted_at float8, is_expired boolean
  );
  create index on lease_log (job);
  create function log_lease() returns trigger language plpgsql as $$
  begin
    if tg_op = 'INSERT' then
      insert into public.lease_log values (
        new.job_id, new.run, new.worker, new.queue, ${msOf('new.due_at')}, ${msOf('statement_timestamp()')},
        round(${msOf('new.started_at')}), ${NOW}
      );
    else
      update public.lease_log
      set deleted_at = ${NOW}, is_expired = old.lease_ends_at < clock_timestamp() + interval '100 ms'
      where job = old.job_id and run = old.run and deleted_at is null;
    end if;
    return null;
  end $$;
  create trigger log_lease after insert or delete on millrace.leases for each row execute function log_lease()`

/** From now on the server logs each lease. */
export async function startLeaseLog(url: string): Promise<void> {
  await runSql(url, AUDIT)
}

const LEASES = `
  select
    l.job, l.run, l.worker, j.queue, j.payload ->> 'group' as "group", coalesce((j.payload ->> 'cost')::int, 1) as cost,
    l.due_at as "dueAt", l.sent_at as "sentAt", l.started_at as "startedAt", l.inserted_at as "from",
    coalesce(l.deleted_at, 'infinity') as "to", t.outcome,
    coalesce(l.is_expired or t.outcome in ('stale-recovered', 'released'), false) as "isLost"
  from lease_log l
  join millrace.all_jobs j on j.id = l.job
  left join millrace.timeline t on (t.job_id, t.run, t.worker) = (l.job, l.run, l.worker) and t.started_at is not null
  order by l.inserted_at`

export function readLeases(url: string): Promise<Lease[]> {
  return readRows(url, LEASES)
}

const JOBS = `
  select id as job, j.state, coalesce(t.completions, 0) as completions
  from millrace.all_jobs j
  full join unnest($1::text[]) as acknowledged (id) using (id)
  left join (
    select job_id, count(*)::int as completions from millrace.timeline where outcome = 'completed' group by 1
  ) t on t.job_id = id`

export function readJobEnds(url: string, acknowledged: readonly string[]): Promise<JobEnd[]> {
  return readRows(url, JOBS, [acknowledged])
}

async function readRows<Row extends object>(
  url: string,
  text: string,
  values?: unknown[],
): Promise<Row[]> {
  const client = new Client({ connectionString: url })
  await client.connect()
  try {
    return (await client.query<Row>(text, values)).rows
  } finally {
    await client.end()
  }
}
