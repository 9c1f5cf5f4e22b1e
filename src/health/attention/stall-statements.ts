import { NOT_CALLED, RATE_LIMITED_NOTE } from '../../core/contracts/stored-markers.ts'
import { sqlInteger } from '../../core/job-options.ts'
import { sqlGroupsEnd, sqlQueueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { readyRow, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { blockerOf, jobOf } from '../../jobs/dedup/key-rules.ts'
import { DEFAULT_POLICY } from '../../jobs/define/policy.ts'
import { countsJobs, hasSlotInQueue } from '../../jobs/inspect/explain/capacity-statements.ts'
import { isLive } from '../../jobs/workflow/signal-statements.ts'
import type { TimingColumns } from '../../schedules/record.ts'
import { MAX_RESET_FAILURES } from './failure-statements.ts'

export const MAX_FAILING_JOBS = 100
const MIN_FAILURES = 3
const MAX_FAILURES = 5_000
const MAX_ENTRIES = 200
const MAX_STEPS = 1_000
const MAX_BLOCKERS = 1_000
const MAX_KEYS = 100_000

/** One row if the job is pending or running. A pause of its queue or group explains any wait, so it has none then. */
export const activeJob = (id: string): string => `(
    select a.*
    from (
      (select r.job_id, r.kind, r.queue, r.slot, r.dedup_key, r.run, r.failures, r.due_at, null::timestamptz as started_at from ${readyRow(id)})
      union all
      (select l.job_id, l.kind, l.queue, l.slot, l.dedup_key, l.run, l.failures, null, l.started_at from millrace.leases l where l.job_id = ${id} limit 1)
    ) a
    where (
      select true from millrace.queues q where q.queue in (a.queue, ${sqlQueueOf('a.queue')}) and q.paused_at is not null limit 1
    ) is null
    limit 1
  )`

/** A cheap test for the active job `a` with the body `j`. Later messages and reruns are pending jobs with its key. */
const MAY_BLOCK = `coalesce(
      a.slot, j.schedule,
      (select w.job_id from millrace.ready w where w.kind = a.kind and w.dedup_key = a.dedup_key and w.job_id <> a.job_id order by w.sibling limit 1),
      (select c.parent_id from millrace.children c where c.child_id = a.job_id limit 1)
    ) is not null`

export interface FailingJobRow {
  readonly job_id: string
  readonly kind: string
  readonly queue: string
  /** Its failed runs since its last progress, and the time of the first. */
  readonly failed: number
  readonly since: number
  /** If earlier failures were not read, when the job was enqueued. Otherwise the same as `since`. */
  readonly earliest: number
  /** Why it matters even if nothing waits for it. */
  readonly defect: 'unreadable' | 'crashes' | 'never-dies' | null
  /** A JSON array of its id, and those of the workflows that wait for it. */
  readonly lineage: string
}

// - `recent` has the jobs of the newest failures.
// - `chosen` takes turns among the kinds. Jobs that cannot matter come last, so that lone retries hide no other.
// - `s` finds the last run that completed a step, and `e` counts the failures since then or since a pause or manual retry.
export const failingJobs: Statement<{ before: string }, FailingJobRow> = statement(
  'failing_jobs',
  `
with recent as materialized (
  select f.job_id, max(f.run) as run, bool_or(f.outcome = 'stale-recovered' or f.failures < f.run) as is_unusual
  from (
    select f.job_id, f.run, f.failures, f.outcome
    from millrace.journal f
    where f.outcome in ('retried', 'stale-recovered') and f.at > $now::text::timestamptz - interval '7 days'
    order by f.at desc
    limit ${MAX_FAILURES}
  ) f
  where f.run >= ${MIN_FAILURES}
  group by f.job_id
),
chosen as materialized (
  select a.job_id, a.kind, a.queue, j.created_at, j.options
  from recent f
  cross join lateral ${activeJob('f.job_id')} a
  ${jobOf('a', 'j')}
  where j.created_at < $before::text::timestamptz and (a.started_at < $before::text::timestamptz) is not true
  order by row_number() over (
    partition by a.kind
    order by ${MAY_BLOCK} desc, f.is_unusual desc, f.run desc, a.job_id
  )
  limit ${MAX_FAILING_JOBS}
)
select
  j.job_id, j.kind, ${sqlQueueOf('j.queue')} as queue, e.failed::int4 as failed,
  (extract(epoch from e.since) * 1000)::float8 as since,
  (extract(epoch from case when e.entries = ${MAX_ENTRIES} then j.created_at else e.since end) * 1000)::float8 as earliest,
  case
    when e.is_unreadable then 'unreadable'
    when e.crashes >= ${MIN_FAILURES} then 'crashes'
    when e.is_reset and e.failed >= least(${MAX_RESET_FAILURES}, m.max_failures) then 'never-dies'
    when s.steps = 0 and e.failed - e.crashes > m.max_failures then 'never-dies'
  end as defect,
  (
    with recursive lineage (id) as (
      select j.job_id
      union all
      select (select c.parent_id from millrace.children c where c.child_id = l.id limit 1) from lineage l where l.id is not null
    )
    select json_agg(id)::text from lineage where id is not null
  ) as lineage
from chosen j
cross join lateral (select coalesce(${sqlInteger('failures')}, ${DEFAULT_POLICY.failures}) as max_failures) m
cross join lateral (
  select count(*) as steps, coalesce(max(s.run) filter (where s.outcome <> 'waiting'), 0) as run
  from (select s.run, s.outcome from millrace.steps s where s.job_id = j.job_id order by s.name limit ${MAX_STEPS}) s
) s
cross join lateral (
  select
    count(*) as entries, count(*) filter (where e.is_failure) as failed, min(e.at) filter (where e.is_failure) as since,
    count(*) filter (where e.outcome = 'stale-recovered') as crashes,
    max(e.id) filter (where e.note = '${NOT_CALLED}') = max(e.id) filter (where e.is_failure) as is_unreadable,
    bool_or(e.decision = 'replace' and e.run > 0) as is_reset
  from (
    select
      e.id, e.at, e.run, e.outcome, e.note, e.decision, e.outcome in ('retried', 'stale-recovered') as is_failure,
      bool_or(
        e.outcome = 'redriven' or e.outcome = 'paused' and starts_with(e.note, '${RATE_LIMITED_NOTE}') is not true
      ) over (order by e.id desc) as is_over
    from (select * from millrace.journal e where e.job_id = j.job_id order by e.id desc limit ${MAX_ENTRIES}) e
  ) e
  where not e.is_over and e.run >= s.run
) e
where e.failed >= ${MIN_FAILURES}
order by e.since, j.job_id`,
)

/** The oldest jobs that other work may wait for: heads of outbox keys, and the jobs before reruns, of schedules and in slots. */
export const possibleBlockers: Statement<
  Record<string, never>,
  { job_id: string; queue: string }
> = statement(
  'possible_blockers',
  `
select a.job_id, ${sqlQueueOf('a.queue')} as queue
from (
  (
    select h.job_id
    from (select h.kind, h.job_id from millrace.outbox_heads h limit ${MAX_KEYS}) h
    order by row_number() over (partition by h.kind order by h.job_id)
    limit ${MAX_BLOCKERS}
  )
  union (
    select ${blockerOf('j')}
    from (select job_id from millrace.ready where reason = 'rerun' order by kind, dedup_key limit ${MAX_BLOCKERS}) w
    ${jobOf('w', 'j')}
  )
  union (
    select e.id
    from (select * from millrace.schedules s where s.skips_overlap and s.paused_at is null order by s.last_fire_at limit ${10 * MAX_BLOCKERS}) s
    cross join unnest(s.earlier_job_ids || s.last_job_id) e (id)
    where ${isLive('e.id')}
    limit ${MAX_BLOCKERS}
  )
  union (
    select r.job_id
    from millrace.queue_limits l
    cross join lateral (
      select r.job_id from millrace.ready r where ${hasSlotInQueue("'own'", 'l.queue')} order by r.due_at desc limit ${MAX_FAILING_JOBS}
    ) r
    where ${countsJobs('l')}
    limit ${MAX_BLOCKERS}
  )
) b
cross join lateral ${activeJob('b.job_id')} a`,
)

/** Work that waits for one job. */
export interface BlockedRow {
  readonly job_id: string
  readonly kind: string
  /** For `slot`, the queue or group that has the limit. */
  readonly queue: StoredQueue
  /** The job itself only waits for a worker. */
  readonly is_due: boolean
  readonly failures: number
  readonly type: 'key' | 'rerun' | 'slot' | 'schedule'
  readonly waiting: number
  readonly has_more: boolean
  /** When the first of them would have been due. For a schedule, its last fire. */
  readonly since: number
  /** How many jobs it takes to block that work. */
  readonly slots: number
  /** JSON of a `BlockedSchedule`. */
  readonly schedule: string | null
}

export interface BlockedSchedule extends TimingColumns {
  readonly schedule: string
  readonly next_fire_at: number
}

// Each branch of `w` finds one type of work, and counts up to `$max_waiting` jobs. A cancelled message stays in the line
// until its turn, but does not wait.
export const blockedWork: Statement<{ ids: string; max_waiting: number }, BlockedRow> = statement(
  'blocked_work',
  `
with ids as materialized (select json_array_elements_text($ids::text::json) as id),
skipping as materialized (
  select e.id, s.schedule, s.cron, s.timezone, s.every_ms, s.last_fire_at,
    extract(epoch from s.local_start) * 1000 as local_start, extract(epoch from s.next_fire_at) * 1000 as next_fire_at
  from millrace.schedules s
  cross join unnest(s.earlier_job_ids || s.last_job_id) e (id)
  where s.skips_overlap and s.paused_at is null and s.next_fire_at is not null and (e.id in (select id from ids)) is true
)
select
  b.job_id, b.kind, w.queue, (b.due_at <= $now::text::timestamptz) is true as is_due, b.failures,
  w.type, w.waiting::int4 as waiting, w.has_more,
  (extract(epoch from w.since) * 1000)::float8 as since, w.slots::int4 as slots, w.schedule
from ids
cross join lateral ${activeJob('ids.id')} b
cross join lateral (
  select
    'key' as type, b.queue, count(m.due_at) as waiting, count(*) = $max_waiting::int as has_more,
    (array_agg(m.due_at order by m.position) filter (where m.due_at is not null))[1] as since, 1 as slots, null::text as schedule
  from (select h.kind, h.key from millrace.outbox_line h where h.job_id = b.job_id limit 1) h
  cross join lateral (
    select m.position, (select m.due_at from ${readyRow('m.job_id')}) as due_at
    from millrace.outbox_line m
    where m.kind = h.kind and m.key = h.key and not m.is_over and m.job_id <> b.job_id
    order by m.position
    limit $max_waiting::int
  ) m
  union all
  select 'rerun', b.queue, count(*), count(*) = $max_waiting::int, min(j.created_at), 1, null
  from (
    select job_id from millrace.ready where reason = 'rerun' and kind = b.kind and dedup_key = b.dedup_key limit $max_waiting::int
  ) r
  ${jobOf('r', 'j')}
  where ${blockerOf('j')} = b.job_id
  union all
  select 'slot', c.queue, count(*), count(*) = $max_waiting::int, min(r.due_at), c.concurrency, null
  from (select ${sqlQueueOf('b.queue')} as name where b.slot = 'own' offset 0) q
  cross join millrace.limit_capacity(
    q.name, array_remove(array[q.name, nullif(b.queue, q.name)], null), $now::text::timestamptz, false, null
  ) c
  cross join lateral (
    select r.due_at
    from millrace.ready r
    where r.queue >= c.queue and r.queue < case when c.place = 0 then ${sqlGroupsEnd('c.queue')} else c.queue || E'\\x01' end
      and r.due_at <= $now::text::timestamptz and r.slot is null
    order by r.queue, r.priority, r.due_at
    limit $max_waiting::int
  ) r
  where c.counts_jobs and c.running >= c.concurrency
  group by c.queue, c.concurrency
  union all
  select 'schedule', b.queue, 1, false, s.last_fire_at, 1, to_json(s)::text from skipping s where s.id = b.job_id
) w
where w.since is not null`,
)
