import { statement, ELAPSED_MS } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'
import { SOONEST } from './peek-statements.ts'
import type { PeekParams } from './peek-statements.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'

/** Where a search for queues starts: after this priority of this queue. */
export interface SearchStart {
  /** Only queues whose names have this prefix are searched. */
  readonly beginning: string
  readonly queue: StoredQueue
  readonly level: number
}

export type SeekParams = {
  /** A JSON array of `SearchStart`. */
  readonly starts: string
  /** A JSON array of the lanes of kinds, each with its number. */
  readonly lanes: string
  /** Finds jobs that are due by this time. */
  readonly until: string
  /** How many priorities of queues are read from each start. */
  readonly most: number
}

/**
 * The first job of a lane in a priority of a queue. Without a job: the priority at which the search
 * stopped.
 */
export interface FoundJob extends SearchStart, Stopped {
  readonly lane: number | null
  readonly due_at: number | null
  readonly job_id: string | null
}

/** The only row if there are no such jobs. */
interface NothingFound extends Stopped {
  readonly queue: null
}

interface Stopped {
  /** The search has to continue after this priority. */
  readonly is_last: boolean | null
  /** How long the server worked on the statement, in milliseconds. */
  readonly worked: number
}

// Goes from one priority of a queue to the next that has jobs, with one index probe for each. It reads the
// kinds only if the first job there is due soon.
export const seekQueues: Statement<SeekParams, FoundJob | NothingFound> = statement(
  'seek_queues',
  `
with recursive lanes as materialized (
  select *
  from json_to_recordset($lanes::text::json) as l(lane int, kinds text[])
),
levels as (
  select s.beginning, first.queue, first.priority, first.due_at, 1 as place
  from json_to_recordset($starts::text::json) as s(beginning text, queue text, level smallint)
  cross join lateral (
    select r.queue, r.priority, r.due_at
    from millrace.ready r
    where (r.queue, r.priority) > (s.queue, s.level)
    order by r.queue, r.priority, r.due_at, r.job_id
    limit 1
  ) first
  where starts_with(first.queue, s.beginning)
  union all
  select l.beginning, next.queue, next.priority, next.due_at, l.place + 1
  from levels l
  cross join lateral (
    select r.queue, r.priority, r.due_at
    from millrace.ready r
    where (r.queue, r.priority) > (l.queue, l.priority)
    order by r.queue, r.priority, r.due_at, r.job_id
    limit 1
  ) next
  where l.place < $most::int
    and starts_with(next.queue, l.beginning)
),
found as materialized (
  select
    l.beginning, l.queue, l.priority::int4 as level, l.place = $most::int as is_last,
    d.lane, (extract(epoch from d.due_at) * 1000)::float8 as due_at, d.job_id
  from (
    select *
    from levels
    where due_at <= $until::text::timestamptz
      or place = $most::int
  ) l
  left join lateral (
    select k.lane, r.due_at, r.job_id
    from lanes k
    cross join lateral (
      select r.due_at, r.job_id
      from millrace.ready r
      where r.queue = l.queue
        and r.priority = l.priority
        and r.due_at <= $until::text::timestamptz
        and r.kind = any (k.kinds)
        and (r.expires_at is null or r.expires_at > $now::text::timestamptz)
      order by r.due_at, r.job_id
      limit 1
    ) r
  ) d on true
  where d.job_id is not null or l.place = $most::int
)
select f.beginning, f.queue, f.level, f.is_last, f.lane, f.due_at, f.job_id, ${ELAPSED_MS} as worked
from (select count(*) as found from found) all_walked
left join found f on all_walked.found > 0`,
)

// Like next_due, but for each queue.
export const nextDueByQueue: Statement<PeekParams, { queue: StoredQueue; due_at: number | null }> =
  statement(
    'next_due_by_queue',
    `
with ${SOONEST}
select queue, (extract(epoch from min(due_at)) * 1000)::float8 as due_at
from soonest
group by queue`,
  )
