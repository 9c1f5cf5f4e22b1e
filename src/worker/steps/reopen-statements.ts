import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

export type ReopenParams = {
  readonly id: string
  readonly run: number
  readonly name: string
  readonly retried_after: number
  readonly after: number
  readonly most: number
}

export interface ReopenedRow {
  readonly child_id: string
  readonly position: number
  /** `moving`: it is being cancelled, retried or deleted, and is left as it is. `deleted`: it has no record, and lost its link. */
  readonly state: 'live' | 'completed' | 'dead' | 'cancelled' | 'moving' | 'deleted'
}

// After a manual retry of the parent: opens the links to its next children that did not complete. The caller has
// locked the parent's lease, and retries the dead and cancelled ones in the same transaction. Their records are locked
// before their links, as in redrive_jobs.
export const reopenChildren: Statement<ReopenParams, ReopenedRow> = statement(
  'reopen_children',
  `
with chosen as materialized (
  select child_id, position
  from millrace.children
  where parent_id = $id::text and name = $name::text and position > $after::int
    and run <= $retried_after::int and outcome is distinct from 'completed'
  order by position
  limit $most::int
),
ended as materialized (
  select job_id
  from millrace.finished
  where job_id = any (array(select child_id from chosen))
  for update skip locked
),
links as materialized (
  select
    c.child_id, c.position,
    coalesce(
      (
        select case when f.job_id in (select job_id from ended) then f.state else 'moving' end
        from millrace.finished f
        where f.job_id = c.child_id
      ),
      (select 'live' from millrace.ready r where r.job_id = c.child_id),
      (
        select case when l.cancel_requested_at is null then 'live' else 'moving' end
        from millrace.leases l
        where l.job_id = c.child_id
      ),
      'deleted'
    ) as state
  from chosen c
),
reopened as (
  update millrace.children
  set outcome = null, finished_at = null, value = null, run = $run::int
  where child_id = any (array(select child_id from links where state not in ('moving', 'deleted')))
),
unlinked as (
  delete from millrace.children
  where child_id = any (array(select child_id from links where state = 'deleted'))
)
select child_id, position, state
from links
order by position`,
)
