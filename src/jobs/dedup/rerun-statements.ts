import { sqlOption } from '../../core/job-options.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { HINTS_FIT } from '../../database/notifier/notification-queue.ts'
import { sqlSendHint } from '../../database/notifier/relay-statements.ts'
import { readyRow, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { hintsOf } from '../enqueue/enqueue-statements.ts'
import { blockerOf, inputOrder, isExclusive, jobOf } from './key-rules.ts'

// Notifies workers that a job waits for a rerun, so that they check for it. They receive it when the new
// job is committed.
export const announceRerun: Statement<{ hint_until: string }, { sent: number }> = statement(
  'announce_rerun',
  `
select count(${sqlSendHint("'rerun'")})::int4 as sent
where $hint_until::text::timestamptz > '-infinity' and ${HINTS_FIT}`,
)

export interface ReleasedRow {
  readonly released: number
  /** Whether any job waited for a rerun, including those that were just released. */
  readonly waiting: boolean
}

/** The batch size of one statement. If it releases this many, there may be more. */
export const RELEASE_BATCH_SIZE = 500

/**
 * The held job of the key `k` that may start next. Any others then wait for that one.
 *
 * The limit of `held` bounds the sort, but keeps arbitrary jobs, and they may all wait for one that it has left out. So
 * the first sibling is added, which waits for no held job. One scan finds all their records, which mostly share pages.
 */
const NEXT_OF_KEY = `cross join lateral (
    with held as materialized (
      select job_id from millrace.ready
      where reason = 'rerun' and kind = k.kind and dedup_key = k.dedup_key
      limit ${RELEASE_BATCH_SIZE}
    )
    select (select r.ctid from ${readyRow('j.id')}) as tid
    from (
      select *
      from millrace.jobs j
      where j.id = any (array(
        select job_id from held
        union all (
          select job_id from millrace.ready
          where (select count(*) from held) = ${RELEASE_BATCH_SIZE}
            and kind = k.kind and dedup_key = k.dedup_key and sibling > '' and (reason = 'rerun') is true
          order by sibling
          limit 1
        )
      ))
      order by ${inputOrder('j')}
      offset 0
    ) j
    where ${blockerOf('j')} is null
    limit 1
  ) w`

// A job that was due when it was held goes before the jobs that were enqueued after it. At the end of a busy queue, each job of
// its key would wait for the whole backlog. It takes their due time, so that its hold does not count as a wait for a worker.
const RELEASE_TIME = `least($now::text::timestamptz, (
    select n.due_at
    from (select * from millrace.jobs where id = r.job_id limit 1) j
    cross join lateral (
      select due_at from millrace.ready
      where queue = r.queue and priority = r.priority and due_at >= j.created_at
      order by due_at
      limit 1
    ) n
    where not ${isExclusive('j')}
  ))`

// The times are computed before the first update. Otherwise each lookup would pass the rows that were updated before it.
const RELEASED = `
due as materialized (
  select ctid as tid, job_id, queue, priority from millrace.ready where ctid = any (array(select tid from free)) for update skip locked
),
changed as (
  update millrace.ready
  set due_at = ((select jsonb_object_agg(job_id, ${RELEASE_TIME}) from due r) ->> job_id)::timestamptz, reason = null
  where ctid = any (array(select tid from due))
  returning job_id, queue, due_at
),
${hintsOf('changed')}
select
  (select count(*) from changed)::int4 as released,
  coalesce((select true from millrace.ready where reason = 'rerun' order by kind, dedup_key limit 1), false) as waiting
from hints`

// A rerun, or a job that its claim returned, is held while it has a blocker. The worker that has settled the
// blocker releases it with `release_reruns_of`. While any job waits, workers also run this
// statement each second, in case that worker died.
export const releaseReruns: Statement<{ hint_until: string }, ReleasedRow> = statement(
  'release_reruns',
  `
with free as materialized (
  select w.tid
  from (select distinct kind, dedup_key from millrace.ready where reason = 'rerun' order by kind, dedup_key) k
  ${NEXT_OF_KEY}
  limit ${RELEASE_BATCH_SIZE}
),
${RELEASED}`,
)

// Releases the jobs that wait for runs that were just settled.
export const releaseRerunsOf: Statement<{ keys: string; hint_until: string }, ReleasedRow> =
  statement(
    'release_reruns_of',
    `
with k as materialized (
  select distinct kind, dedup_key
  from json_to_recordset($keys::text::json) as k(kind text, dedup_key text)
),
free as materialized (
  select w.tid
  from k
  ${NEXT_OF_KEY}
),
${RELEASED}`,
  )

/** A run that sets no timeout, and for which a job of its key has waited long. It may take hours. */
export interface KeyBlockerRow {
  readonly job_id: string
  readonly kind: string
  readonly queue: StoredQueue
  readonly worker: string
  /** When the wait began. */
  readonly since: number
}

const MAX_BLOCKED_LEASES = 3
const MAX_HELD_JOBS = 1_000

// A merge changes `input_at`, so with that time a busy key would never seem to wait.
export const hungKeyBlockers: Statement<Record<string, never>, KeyBlockerRow> = statement(
  'hung_key_blockers',
  `
select l.job_id, l.kind, l.queue, l.worker, (extract(epoch from l.since) * 1000)::float8 as since
from (
  select r.kind, r.dedup_key, min(j.created_at) as created_at
  from (select job_id, kind, dedup_key from millrace.ready where reason = 'rerun' order by kind, dedup_key limit ${MAX_HELD_JOBS}) r
  ${jobOf('r', 'j')}
  group by r.kind, r.dedup_key
) k
cross join lateral (
  select l.job_id, l.kind, l.queue, l.worker, l.lease_ms, greatest(l.started_at, k.created_at) as since
  from millrace.leases l
  where l.kind = k.kind and l.dedup_key = k.dedup_key and (l.lease_ends_at > $now::text::timestamptz) is true
  limit 1
) l
${jobOf('l', 'j')}
where extract(epoch from $now::text::timestamptz - l.since) * 1000 >= ${MAX_BLOCKED_LEASES} * l.lease_ms
  and ${sqlOption('timeoutMs')} is null
order by l.since, l.job_id`,
)
