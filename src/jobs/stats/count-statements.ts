import { sqlIsGroupOf, sqlQueueOf } from '../../core/stored-queue.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { SOURCE_MATCHES } from '../inspect/list/match-statements.ts'
import type { FilterParams } from '../inspect/list/match-statements.ts'
import { waitingMatches } from '../inspect/list/waiting-conditions.ts'

/** The condition of the index finished_queue, for the row `f`. */
export const endedInQueue = (queue: string): string =>
  `f.state <> 'completed' and f.queue <> '' and ${sqlQueueOf('f.queue')} = ${queue}`

const hasState = (state: string): string => `'${state}' = any ($states::text::text[])`

const pendingIn = (condition: string): string => `
      select 1
      from (
        select queue, kind, reason, due_at, expires_at, null::timestamptz as finished_at
        from millrace.ready
        where ${hasState('pending')} and ${condition}
        order by queue, priority, due_at, job_id
        offset 0
      ) s
      where ${waitingMatches} and ${SOURCE_MATCHES}`

// Counts the jobs of some queues in one snapshot, up to $max_rows. Completed jobs have no index by queue.
export const countQueueJobs: Statement<
  FilterParams & { readonly max_rows: number },
  { jobs: number }
> = statement(
  'count_queue_jobs',
  `
select count(*)::float8 as jobs
from (
  select 1
  from (select distinct unnest($queues::text::text[]) collate "C" as name) q
  cross join lateral (${pendingIn('queue = q.name')}
    union all${pendingIn(sqlIsGroupOf('queue', 'q.name'))}
    union all
      select 1
      from (
        select queue, kind, finished_at
        from millrace.finished f
        where ${endedInQueue('q.name')} and f.state = any ($states::text::text[])
        offset 0
      ) s
      where ${SOURCE_MATCHES}
  ) jobs
  union all
  select 1
  from (select queue, kind, null::timestamptz as finished_at from millrace.leases where ${hasState('running')}) s
  where ${SOURCE_MATCHES}
  limit $max_rows::float8::int8
) counted`,
)

// Counts the jobs that died after $finished_after, along the index finished_deaths.
export const countDeaths: Statement<
  FilterParams & { readonly max_rows: number },
  { jobs: number }
> = statement(
  'count_deaths',
  `
select count(*)::float8 as jobs
from (
  select 1
  from (
    select f.queue, f.kind, f.finished_at
    from millrace.finished f
    where f.state = 'dead' and f.finished_at > $finished_after::text::timestamptz
    order by f.finished_at
    offset 0
  ) s
  where ${SOURCE_MATCHES}
  limit $max_rows::float8::int8
) counted`,
)
