import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { IS_RETRYING, IS_SCHEDULED } from '../inspect/list/waiting-conditions.ts'
import { sqlIsGroupOf, sqlQueueOf } from '../../core/stored-queue.ts'
import {
  KNOWN_QUEUES,
  STOPPED_GROUPS,
  firstJobsOfGroups,
  hasGroups,
} from '../inspect/group-statements.ts'
import { endedInQueue } from './count-statements.ts'
import { LIVE_WORKERS, withUsedSlots } from '../inspect/known-workers.ts'

/** The numbers of a queue and kind. Without any job there is one row, in which both are null. */
export interface StatsRow {
  readonly queue: string | null
  readonly kind: string | null
  readonly due: number
  readonly scheduled: number
  readonly retrying: number
  readonly paused: number
  readonly suspended: number
  readonly running: number
  readonly dead: number
  readonly oldest_due_at: number | null
  readonly next_retry_at: number | null
  readonly next_scheduled_at: number | null
  readonly enqueued: number
  readonly completed: number
  readonly failed: number
  /** The queue has more such jobs than were counted. */
  readonly has_more_due: boolean
  readonly has_more_waiting: boolean
  readonly has_more_dead: boolean
  readonly alive: number
  readonly slots: number
  readonly busy: number
}

/** Counts are exact up to this limit. */
export const COUNT_LIMIT = 100_000

const NONE = {
  due: '0',
  scheduled: '0',
  retrying: '0',
  paused: '0',
  suspended: '0',
  running: '0',
  dead: '0',
  oldest: 'null::timestamptz',
  next_retry: 'null::timestamptz',
  next_scheduled: 'null::timestamptz',
  enqueued: '0',
  completed: '0',
  failed: '0',
}

/** A part of the union: the columns that it counts, and 0 for the others. */
const counting = (counted: Partial<typeof NONE>): string =>
  Object.entries({ ...NONE, ...counted })
    .map(([name, value]) => `${value} as ${name}`)
    .join(', ')

// Due jobs and future jobs are counted separately, each priority by its own scan of ready_claim, so that a million
// future jobs do not hide ten that are due. A scan ends at the limit: the statement reads at most 100 000 rows per
// queue.
//
// The groups of a queue are one range of that index. The server compares the due time in the index, which is faster than a
// probe for each group.
export const walked = (due: string, counts: string, time = '$now::text::timestamptz'): string => {
  const condition = `r.due_at ${due} ${time}
          and (r.expires_at is null or r.expires_at > $now::text::timestamptz)`
  return `
  select q.queue, w.*
  from known q
  cross join lateral (
    select kind, count(*) as jobs, ${counts}
    from (
      select r.*
      from generate_series(0, 9) p (level)
      cross join lateral (
        select r.queue, r.kind, r.reason, r.due_at
        from millrace.ready r
        where r.queue = q.queue
          and r.priority = p.level::smallint
          and ${condition}
        order by r.due_at, r.job_id
        limit ${COUNT_LIMIT + 1}
      ) r
      union all (
        select r.queue, r.kind, r.reason, r.due_at
        from millrace.ready r
        where q.has_groups
          and ${sqlIsGroupOf('r.queue', 'q.queue')}
          and ${condition}
        order by r.queue, r.priority, r.due_at, r.job_id
        limit ${COUNT_LIMIT + 1}
      )
      limit ${COUNT_LIMIT + 1}
    ) r
    group by kind
  ) w`
}

const MAX_PROBED_GROUPS = 20_000

export const exceeded = (rows: string): string =>
  `select queue from ${rows} group by queue having sum(jobs) > ${COUNT_LIMIT}`

export type StatsParams = {
  /** Rollups since then count, and workers that have reported since then. */
  readonly rolled_after: string
  readonly alive_after: string
  readonly now: string
}

/** Which queues a statement counts. */
interface StatsScope {
  readonly known: string
  readonly dead: string
  /** A condition on the column `queue`. */
  readonly isChosen: string
}

// One statement and so one snapshot: no job is counted twice or left out.
//
// - `known` has the queues to count, and `stopped` the groups that are paused or on hold.
// - `due` counts the due jobs, and finds the oldest outside those groups. Beyond the limit, `firsts` probes each group for it.
// - `waiting` counts the future jobs by reason. A message that waits for its turn has no due time, so it is never the next.
// - `dead` reads the dead jobs, up to the limit.
// - `counted` combines these with the running jobs and the rollups.
// - `workers` counts the live workers, their slots and the busy ones.
const stats = ({ known, dead, isChosen }: StatsScope): string => `
with recursive ${known},
stopped as materialized (${STOPPED_GROUPS}
),
due as materialized (${walked('<=', 'min(due_at) filter (where queue not in (select queue from stopped)) as oldest')}
),
-- If one group has used up the count, the oldest job may be in another.
firsts as materialized (
  select q.queue, f.kind, min(f.due_at) as oldest
  from (select queue from known where has_groups and queue in (${exceeded('due')})) q
  cross join lateral ${firstJobsOfGroups('q.queue', MAX_PROBED_GROUPS, '<=')} f
  where (f.expires_at is null or f.expires_at > $now::text::timestamptz)
    and f.queue not in (select queue from stopped)
  group by q.queue, f.kind
),
waiting as materialized (${walked(
  '>',
  `
      count(*) filter (where ${IS_SCHEDULED}) as scheduled,
      count(*) filter (where ${IS_RETRYING}) as retrying,
      count(*) filter (where reason = 'pause') as paused,
      count(*) filter (where reason = 'suspend') as suspended,
      min(due_at) filter (where due_at < 'infinity' and ${IS_RETRYING}) as next_retry,
      min(due_at) filter (where due_at < 'infinity' and (${IS_SCHEDULED})) as next_scheduled`,
)}
),
dead as materialized (${dead}
  limit ${COUNT_LIMIT + 1}
),
counted as (
  select queue, kind, ${counting({ due: 'jobs', oldest: 'oldest' })}
  from due
  union all
  select queue, kind, ${counting({ oldest: 'oldest' })}
  from firsts
  union all
  select queue, kind, ${counting({
    scheduled: 'scheduled',
    retrying: 'retrying',
    paused: 'paused',
    suspended: 'suspended',
    next_retry: 'next_retry',
    next_scheduled: 'next_scheduled',
  })}
  from waiting
  union all
  select queue, kind, ${counting({ running: 'count(*)' })}
  from millrace.leases
  where ${isChosen}
  group by queue, kind
  union all
  select queue, kind, ${counting({ dead: 'count(*)' })}
  from dead
  group by queue, kind
  union all
  select queue, kind, ${counting({
    enqueued: 'sum(enqueued)',
    completed: 'sum(completed)',
    failed: 'sum(failed)',
  })}
  from millrace.rollups
  where at > $rolled_after::text::timestamptz and ${isChosen}
  group by queue, kind
),
workers as (
  select
    count(*) as alive, coalesce(sum(w.concurrency), 0) as slots,
    coalesce(sum(least(w.concurrency, case when w.jobs > w.concurrency then w.used_slots else w.jobs end)), 0) as busy
  from ${withUsedSlots(LIVE_WORKERS)} w
)
select
  c.queue, c.kind,
  coalesce(c.due, 0)::float8 as due,
  coalesce(c.scheduled, 0)::float8 as scheduled,
  coalesce(c.retrying, 0)::float8 as retrying,
  coalesce(c.paused, 0)::float8 as paused,
  coalesce(c.suspended, 0)::float8 as suspended,
  coalesce(c.running, 0)::float8 as running,
  coalesce(c.dead, 0)::float8 as dead,
  (extract(epoch from c.oldest) * 1000)::float8 as oldest_due_at,
  (extract(epoch from c.next_retry) * 1000)::float8 as next_retry_at,
  (extract(epoch from c.next_scheduled) * 1000)::float8 as next_scheduled_at,
  coalesce(c.enqueued, 0)::float8 as enqueued,
  coalesce(c.completed, 0)::float8 as completed,
  coalesce(c.failed, 0)::float8 as failed,
  coalesce(c.queue in (${exceeded('due')}), false) as has_more_due,
  coalesce(c.queue in (${exceeded('waiting')}), false) as has_more_waiting,
  (select count(*) from dead) > ${COUNT_LIMIT} as has_more_dead,
  w.alive::float8 as alive,
  w.slots::float8 as slots,
  w.busy::float8 as busy
from workers w
left join (
  select
    ${sqlQueueOf('queue')} as queue, kind, sum(due) as due, sum(scheduled) as scheduled, sum(retrying) as retrying, sum(paused) as paused,
    sum(suspended) as suspended, sum(running) as running, sum(dead) as dead, min(oldest) as oldest,
    min(next_retry) as next_retry, min(next_scheduled) as next_scheduled,
    sum(enqueued) as enqueued, sum(completed) as completed, sum(failed) as failed
  from counted
  group by 1, kind
) c on true
order by c.queue, c.kind`

export const jobStats: Statement<StatsParams, StatsRow> = statement(
  'job_stats',
  stats({
    known: KNOWN_QUEUES,
    dead: `
  select ${sqlQueueOf('f.queue')} as queue, f.kind
  from millrace.finished f
  where f.state = 'dead'
  order by f.finished_at desc`,
    isChosen: 'true',
  }),
)

/** The same for some queues. It reads no pending or dead job of another one. */
export const queueStats: Statement<StatsParams & { readonly queues: string }, StatsRow> = statement(
  'queue_stats',
  stats({
    known: `known as materialized (
  select q.queue, ${hasGroups('q.queue')} as has_groups
  from (select distinct unnest($queues::text::text[]) collate "C" as queue) q
)`,
    dead: `
  select q.queue, f.kind
  from known q
  cross join lateral (
    select f.kind from millrace.finished f where ${endedInQueue('q.queue')} and f.state = 'dead' offset 0
  ) f`,
    isChosen: `${sqlQueueOf('queue')} = any ($queues::text::text[])`,
  }),
)
