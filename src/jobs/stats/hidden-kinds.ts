import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { firstJobsOfGroups, STOPPED_GROUPS } from '../inspect/group-statements.ts'
import { LIVE_WORKERS, servedQueue } from '../inspect/known-workers.ts'

/** Some due jobs of a kind in a queue. There may be more, and older ones. */
export interface HiddenKindRow {
  readonly queue: string
  readonly kind: string
  readonly due: number
  readonly oldest_due_at: number
}

/** Finds kinds whose due jobs are all behind those that were counted. `counted` has the kinds of the queues that have more. */
export async function findHiddenKinds(
  runner: Runner,
  counted: readonly { queue: string | null; kind: string | null; oldest_due_at: number | null }[],
  aliveAfter: string,
): Promise<readonly HiddenKindRow[]> {
  if (counted.length === 0) return []
  return runner.run(hiddenKinds, { counted: JSON.stringify(counted), alive_after: aliveAfter })
}

const MAX_GROUPS = 2_000
// Both are shared by all queues, and apply in each direction.
const MAX_SAMPLED_JOBS = 5_000
const MAX_SEARCHED_JOBS = 250_000

const due = (condition: string, order: string, limit: string): string => `(
      select r.job_id, r.kind, r.due_at, r.expires_at
      from millrace.ready r
      where r.queue = l.queue and r.priority = l.priority and r.due_at <= $now::text::timestamptz and ${condition}
      order by r.due_at ${order}, r.job_id ${order}
      limit ${limit}
    )`

const SAMPLED = `(select greatest(2, ${MAX_SAMPLED_JOBS} / greatest(1, count(*))) from levels)`
const SEARCHED = `(select ${MAX_SEARCHED_JOBS} / greatest(1, count(*)) from searched)`
const IS_CLAIMABLE = '(r.expires_at is null or r.expires_at > $now::text::timestamptz)'

// An index by kind would slow every job. So this reads both ends of each priority and group. The costly search between them
// is only for a kind that has no worker, and had more jobs enqueued than ended. It starts at the time of the last enqueue.
export const hiddenKinds: Statement<{ counted: string; alive_after: string }, HiddenKindRow> =
  statement(
    'hidden_kinds',
    `
with counted as materialized (
  select x.queue collate "C" as queue, x.kind collate "C" as kind, to_timestamp(x.oldest_due_at / 1000) as oldest
  from json_to_recordset($counted::text::json) as x(queue text, kind text, oldest_due_at float8)
),
levels as materialized (
  select q.queue as name, l.queue, l.priority
  from (select distinct queue from counted) q
  cross join lateral (
    select l.*
    from (select q.queue, p.level::smallint as priority from generate_series(0, 9) p (level)) l
    cross join lateral ${due('true', 'asc', '1')} r
    union all
    select f.queue, f.priority from ${firstJobsOfGroups('q.queue', MAX_GROUPS, '<=')} f
  ) l
  where l.queue not in (${STOPPED_GROUPS}
  )
),
sampled as materialized (
  select l.name as queue, r.kind, r.job_id, r.due_at
  from levels l
  cross join lateral (${due('true', 'asc', SAMPLED)} union all ${due('true', 'desc', SAMPLED)}) r
  where ${IS_CLAIMABLE} and (l.name, r.kind) not in (select queue, kind from counted)
),
missing as materialized (
  select r.queue, r.kind, max(r.at) filter (where r.enqueued > 0) as enqueued_at
  from (
    select at, queue, kind, enqueued, completed, dead from millrace.rollups
    union all
    select at, queue, kind, enqueued, completed, dead from millrace.rollup_hours
  ) r
  where r.at >= (select greatest(min(oldest) - interval '1 hour', $now::text::timestamptz - interval '7 days') from counted)
    and r.queue = any (array(select distinct queue from counted))
  group by r.queue, r.kind
  having sum(r.enqueued) > sum(r.completed + r.dead)
    and (r.queue, r.kind) not in (select queue, kind from counted union select queue, kind from sampled)
    and not exists (select from ${LIVE_WORKERS} w where w.kinds -> r.kind is not null and exists ${servedQueue('w', 'r.queue')})
),
searched as materialized (
  select l.*, m.kinds, m.enqueued_at
  from (select queue, array_agg(kind) as kinds, max(enqueued_at) as enqueued_at from missing group by queue) m
  join levels l on l.name = m.queue
)
select queue, kind, count(distinct job_id)::float8 as due, (extract(epoch from min(due_at)) * 1000)::float8 as oldest_due_at
from (
  select * from sampled
  union all
  select l.name, r.kind, r.job_id, r.due_at
  from searched l
  cross join lateral (${due('r.due_at >= l.enqueued_at', 'asc', SEARCHED)} union all ${due('r.due_at < l.enqueued_at', 'desc', SEARCHED)}) r
  where ${IS_CLAIMABLE} and r.kind = any (l.kinds)
) found
group by queue, kind
order by queue, kind`,
  )
