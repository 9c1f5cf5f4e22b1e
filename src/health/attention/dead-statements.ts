import { sqlInteger } from '../../core/job-options.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import {
  CAUSE,
  GAVE_UP,
  IS_ACKNOWLEDGED,
  PARENT,
} from '../../jobs/inspect/dead/death-conditions.ts'

// The conditions below are about the row `f` of `finished`.

// A hook that has not ended yet counts: other rules report it if it fails or waits.
const hookWorks = (id: string): string =>
  `(select h.state = 'completed' from millrace.finished h where h.job_id = ${id}) is not false`

/** It gave up, and its hook or that of its parent cleans up. */
const IS_COMPENSATED = `case
      when f.hook_id is not null then ${GAVE_UP} and ${hookWorks('f.hook_id')}
      when f.reason = 'gave-up' then (
        select p.hook_id is not null and ${hookWorks('p.hook_id')} from millrace.finished p where p.job_id = ${PARENT}
      )
    end is true`

/** Without a hook, a workflow may have compensated in its handler. If it did not expect a child to give up, it fails itself. `f` has its `cause`. */
const IS_HANDLED = `case
      when f.cause is distinct from 'gave-up' then false
      when f.hook_id is not null then ${hookWorks('f.hook_id')}
      else ${PARENT} is not null
        or (f.reason = 'gave-up' and (select true from millrace.steps s where s.job_id = f.job_id order by s.name limit 1))
    end is true`

/** How the jobs of a kind died in one minute. */
export interface DeathsRow {
  readonly kind: string
  readonly at: number
  readonly jobs: number
  /** They gave up, and the application has dealt with that. */
  readonly handled: number
  /** The others that did not die at their failure limit. */
  readonly given_up: number
}

/** Samples up to 50 jobs of each minute. */
export const recentDeaths: Statement<
  { kinds: string; since: string; max_rows: number },
  DeathsRow
> = statement(
  'recent_deaths',
  `
select
  d.kind, (extract(epoch from d.at) * 1000)::float8 as at, d.jobs::float8 as jobs,
  (d.jobs * avg(f.is_handled::int))::float8 as handled,
  (d.jobs * avg((not f.is_handled and f.cause in ('gave-up', 'undecodable'))::int))::float8 as given_up
from (
  select d.kind, date_trunc('minute', d.finished_at) as at, count(*) as jobs, (array_agg(d.job_id order by hashtext(d.job_id)))[:50] as ids
  from (
    select f.job_id, f.kind, f.finished_at
    from millrace.finished f
    where f.state = 'dead' and f.finished_at > $since::text::timestamptz
    order by f.finished_at desc
    limit $max_rows::int
  ) d
  where d.kind = any (array(select json_array_elements_text($kinds::text::json)))
  group by 1, 2
) d
cross join lateral unnest(d.ids) sampled (id)
cross join lateral (
  select f.cause, ${IS_HANDLED} as is_handled
  from (select f.job_id, f.reason, f.hook_id, ${CAUSE} as cause from millrace.finished f where f.job_id = sampled.id limit 1) f
  offset 0
) f
group by d.kind, d.at, d.jobs`,
)

/** The dead jobs of a kind and schedule that died in the same way. */
export interface DeadJobsRow {
  readonly kind: string
  /** Null also if the schedule was removed. */
  readonly schedule: string | null
  readonly cause: string
  /** They gave up and a hook cleans up, while most jobs of the kind complete. */
  readonly is_expected: boolean
  readonly is_acknowledged: boolean
  /** One of them has `crashes: 1`, or has such a dead descendant, which its retry would run too. */
  readonly has_at_most_once: boolean
  readonly jobs: number
  /** The newest of them, separated by commas. */
  readonly ids: string
  /** Not all dead jobs were read. */
  readonly has_more: boolean
  readonly first_at: number
  readonly last_at: number
  /** The job that died last. The fields below are about it. */
  readonly job_id: string
  readonly is_lost: boolean
  readonly has_hook: boolean
  /** The kind of its parent, if that is dead too and has another kind. */
  readonly dead_parent_kind: string | null
}

export const MAX_NAMED_JOBS = 10

/** The newest first. It reads further if many deaths are acknowledged or compensated, so that they do not hide an older one. */
export const deadKinds: Statement<{ since: string; max_rows: number }, DeadJobsRow> = statement(
  'dead_kinds',
  `
with recursive deaths as materialized (
  select f.job_id, f.kind, f.finished_at, ${CAUSE} as cause, ${IS_COMPENSATED} as is_compensated, ${IS_ACKNOWLEDGED} as is_acknowledged
  from millrace.finished f
  where f.state = 'dead' and f.finished_at > $since::text::timestamptz
  order by f.finished_at desc
  limit 5 * $max_rows::int
),
open as materialized (
  select ordinal
  from (select *, row_number() over () as ordinal from deaths) d
  where not (is_compensated or is_acknowledged)
  limit $max_rows::int
),
dead as materialized (
  select * from deaths limit (select max(ordinal) from open having count(*) = $max_rows::int)
),
at_most_once as (
  select d.job_id from dead d where (select ${sqlInteger('crashes')} = 1 from millrace.jobs j where j.id = d.job_id)
  union
  select ${PARENT} from at_most_once f where f.job_id is not null
),
grouped as materialized (
  select
    d.kind,
    case when d.kind in (select distinct s.kind from millrace.schedules s) then (
      select s.schedule from millrace.schedules s where s.schedule = (select j.schedule from millrace.jobs j where j.id = d.job_id)
    ) end as schedule,
    d.cause, d.is_compensated, d.is_acknowledged,
    bool_or((select jsonb_object_agg(job_id, true) from at_most_once where job_id is not null) -> d.job_id is not null) as has_at_most_once,
    count(*) as jobs, min(d.finished_at) as first_at, max(d.finished_at) as last_at,
    (array_agg(d.job_id order by d.finished_at desc, d.job_id desc))[1] as job_id,
    (array_agg(d.job_id order by d.finished_at desc, d.job_id desc))[:${MAX_NAMED_JOBS}] as ids
  from dead d
  group by 1, 2, 3, 4, 5
  order by row_number() over (partition by d.kind order by count(*) desc)
  limit 1000
)
select
  g.kind, g.schedule, coalesce(g.cause, 'failed') as cause, array_to_string(g.ids, ',') as ids,
  g.is_compensated and sum(g.jobs) over (partition by g.kind, g.is_compensated) <= (
    select coalesce(sum(r.completed), 0)
    from (select at, kind, completed from millrace.rollups union all select at, kind, completed from millrace.rollup_hours) r
    where r.at >= date_trunc('hour', $since::text::timestamptz, 'UTC') and r.kind = g.kind
  ) as is_expected, g.is_acknowledged, g.has_at_most_once,
  g.jobs::int4 as jobs, (select count(*) from open) = $max_rows::int as has_more,
  (extract(epoch from g.first_at) * 1000)::float8 as first_at, (extract(epoch from g.last_at) * 1000)::float8 as last_at, g.job_id,
  (select f.recovered_by is not null from millrace.finished f where f.job_id = g.job_id) as is_lost,
  (select f.hook_id is not null from millrace.finished f where f.job_id = g.job_id) as has_hook,
  (
    select case when f.state = 'dead' then nullif(f.kind, g.kind) end
    from millrace.finished f
    where f.job_id = (select c.parent_id from millrace.children c where c.child_id = g.job_id)
  ) as dead_parent_kind
from grouped g
order by g.last_at desc, g.kind`,
)
