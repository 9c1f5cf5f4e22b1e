import type { ReadWaits, Wait } from '../../core/contracts/client-context.ts'
import { sqlIsGroupOf, sqlQueueOf } from '../../core/stored-queue.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { KNOWN_QUEUES } from '../inspect/group-statements.ts'
import { IS_RETRYING, IS_SCHEDULED } from '../inspect/list/waiting-conditions.ts'
import { isRefused } from '../inspect/refused-jobs.ts'
import { COUNT_LIMIT, exceeded, walked } from './stats-statements.ts'

export function createReadWaits(runner: () => Runner): ReadWaits {
  return (at) => runner().run(jobWaits, { now: instantText(at.getTime()) })
}

// Like `job_stats`, each part stops at the limit.
//
// - `stopped` counts the due jobs of the groups that are paused or on hold. A group that is both counts as paused.
// - `timeless` counts the jobs without a due time, which wait for their key or are refused.
// - `expired` has the jobs that no worker has marked as dead yet.
export const jobWaits: Statement<{ now: string }, Wait> = statement(
  'job_waits',
  `
with recursive ${KNOWN_QUEUES},
stopped as materialized (
  select q.queue, r.kind, r.reason, count(*) as jobs
  from known q
  cross join lateral (
    select r.kind, g.reason
    from (
      select queue, max(reason) as reason
      from (
        select queue, 'group-paused' as reason from millrace.queues
        where ${sqlIsGroupOf('queue', 'q.queue')} and paused_at is not null
        union all
        select queue, 'group-held' from millrace.queue_limits
        where ${sqlIsGroupOf('queue', 'q.queue')} and held_until > $now::text::timestamptz
      ) g
      group by queue
    ) g
    cross join lateral (
      select r.kind
      from millrace.ready r
      where r.queue = g.queue and r.due_at <= $now::text::timestamptz
        and (r.expires_at is null or r.expires_at > $now::text::timestamptz)
      order by r.priority, r.due_at, r.job_id
      limit ${COUNT_LIMIT + 1}
    ) r
    limit ${COUNT_LIMIT + 1}
  ) r
  where q.has_groups
  group by q.queue, r.kind, r.reason
),
timeless as materialized (${walked(
    '>=',
    `
      count(*) filter (where reason in ('line', 'rerun')) as behind_key,
      count(*) filter (where ${isRefused('r')} and ${IS_RETRYING}) as refused_retrying,
      count(*) filter (where ${isRefused('r')} and (${IS_SCHEDULED})) as refused_scheduled`,
    "'infinity'",
  )}
),
expired as materialized (
  select queue, kind from millrace.ready where expires_at <= $now::text::timestamptz order by expires_at limit ${COUNT_LIMIT + 1}
)
select queue, kind, 'due' as among, reason, jobs::float8 as jobs, queue not in (${exceeded('stopped')}) as exact
from stopped
union all
select t.queue, t.kind, w.among, w.reason, w.jobs, t.queue not in (${exceeded('timeless')})
from timeless t
cross join lateral (
  values ('scheduled', 'key', behind_key), ('retrying', 'refused', refused_retrying), ('scheduled', 'refused', refused_scheduled)
) w (among, reason, jobs)
where w.jobs > 0
union all
select ${sqlQueueOf('queue')}, kind, null, 'expired', count(*), (select count(*) from expired) <= ${COUNT_LIMIT}
from expired
group by 1, kind`,
)
