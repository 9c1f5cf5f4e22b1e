import { isReadyRowOf, NOW, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { ERASED_CONTENT, marksInParents } from '../output/erase-statements.ts'
import { BLOCKS_CHILDREN, DEPENDENT_ROWS, idColumns, removedWith } from '../retention-statements.ts'
import { hasOpenChild } from '../workflow/open-children.ts'
import { isLive } from '../workflow/signal-statements.ts'
import type { ChangeParams } from './cancel-statements.ts'

export type RemoveParams = ChangeParams & {
  /** The row of `decisions` that an earlier chunk of this call has written. */
  readonly decision: string | null
  readonly name: string
}

export interface RemovedRow {
  readonly job_id: string
  readonly kind: string
  /** Of a pending job that has run: another job of this key may wait for its end. */
  readonly dedup_key: string | null
  /** The key of a message. */
  readonly message_key: string | null
  /** Its completed hook, if that was locked and so is still there. */
  readonly hook_id: string | null
  readonly has_open_child: boolean
  /** It has emitted to a parent that remains. The chunks are erased, and readers still need resets. */
  readonly has_emitted: boolean
  readonly decision: string
}

const needsSteps = (row: string): string => `(
      ${row}.hook_id is not null and ${isLive(`${row}.hook_id`)}
      and (select true from millrace.steps s where s.job_id = ${row}.job_id limit 1) is not null
    )`

/** The workflows among these jobs whose hook has not ended. It may read their steps to undo them. */
export const jobsInCleanup: Statement<{ ids: string }, { id: string }> = statement(
  'jobs_in_cleanup',
  `
select f.job_id as id
from millrace.finished f
where f.job_id = any ($ids::text::text[]) and ${needsSteps('f')} is true`,
)

// Deletes pending and ended jobs. No row goes into `finished`, so no hook is fired. Locked rows are skipped, and the
// caller tries them again.
//
// - `waiting` and `ended` lock the jobs. A child whose end is not reported stays, or its parent would take it for cancelled.
// - `hooks` locks their completed hooks. Each has a copy of the input, and after a crash nothing would lead to it.
// - `deleted_pending` and `deleted_ended` delete those rows, and `deleted` combines them for `removedWith`.
// - `marked` finds what the jobs have emitted to parents that remain, and `erased` clears it.
// - `deleted_messages` deletes their positions in an outbox.
// - `windows` locks their throttles, and `unthrottled` deletes them. One that is locked already belongs to a new job.
// - `selected` counts the jobs without the added hooks. `decided` inserts the audit record, or `counted` adds to it.
export const removeJobs: Statement<RemoveParams, RemovedRow> = statement(
  'remove_jobs',
  `
with waiting as materialized (
  select ctid as tid
  from millrace.ready
  where ${isReadyRowOf('$ids::text::text[]')} and 'pending' = any ($states::text::text[])
  for update skip locked
),
ended as materialized (
  select f.job_id, f.hook_id
  from millrace.finished f
  where f.job_id = any ($ids::text::text[])
    and (f.state = any ($states::text::text[]) and not ${needsSteps('f')}) is true
    and (select c.outcome is null from millrace.children c where c.child_id = f.job_id) is not true
  order by f.job_id
  for update skip locked
),
hooks as materialized (
  select f.job_id
  from millrace.finished f
  where f.job_id = any (array(select hook_id from ended where hook_id is not null)) and (f.state = 'completed') is true
  order by f.job_id
  for update skip locked
),
deleted_pending as (
  delete from millrace.ready
  where ctid = any (array(select tid from waiting))
  returning job_id, kind, case when run > 0 then dedup_key end as dedup_key
),
deleted_ended as (
  delete from millrace.finished
  where job_id = any (array(select job_id from ended union all select job_id from hooks))
  returning job_id, kind, hook_id, ${BLOCKS_CHILDREN}
),
deleted as materialized (
  select job_id, kind, dedup_key, null::text as hook_id, false as blocks_children from deleted_pending
  union all
  select job_id, kind, null, hook_id, blocks_children from deleted_ended
),
${removedWith('deleted').trim()},
marked as materialized (${marksInParents('(select a from ids)::text[]')}
    and job_id not in (select job_id from deleted)
),
erased as (
  update millrace.outputs
  set content = ${ERASED_CONTENT}
  where job_id = any (array(select distinct job_id from marked)) and (source_id in (select source_id from marked)) is true
),
deleted_messages as (
  delete from millrace.outbox_line
  where job_id = any ((select a from ids)::text[])
  returning job_id, key
),
windows as materialized (
  select t.tid
  from deleted d
  cross join lateral (select dedup_key from millrace.jobs j where j.id = d.job_id limit 1) j
  cross join lateral (
    select ctid as tid from millrace.throttles t
    where t.kind = d.kind and t.dedup_key = j.dedup_key and t.job_id = d.job_id
    for update skip locked
  ) t
  where j.dedup_key is not null
),
unthrottled as (
  delete from millrace.throttles where ctid = any (array(select tid from windows))
),
selected as materialized (
  select count(*) as jobs from deleted where job_id in (select unnest($ids::text::text[]))
),
decided as (
  insert into millrace.decisions (at, what, name, decided_by, why, job_count)
  select ${NOW}, 'remove-jobs', $name::text, $by::text, $why::text, jobs
  from selected
  where $decision::text is null and jobs > 0
  returning id
),
counted as (
  update millrace.decisions
  set job_count = job_count + (select jobs from selected)
  where id = $decision::text::bigint
)
select
  d.job_id, d.kind, d.dedup_key, m.key as message_key,
  (select h.job_id from millrace.finished h where h.job_id = d.hook_id and (h.state = 'completed') is true
    and h.job_id not in (select job_id from hooks)) as hook_id,
  ${hasOpenChild('d.job_id')} as has_open_child,
  d.job_id in (select source_id from marked) as has_emitted,
  coalesce($decision::text, (select id::text from decided)) as decision
from deleted d
left join deleted_messages m on m.job_id = d.job_id`,
)

// Deletes the links of removed workflows to the children that were cancelled since.
export const removeLinks: Statement<{ ids: string }, { jobs: number }> = statement(
  'remove_links',
  `
with ids as materialized (
  select ${idColumns('x.id')}
  from unnest($ids::text::text[]) x (id)
  where (select true from millrace.jobs j where j.id = x.id limit 1) is null
),${DEPENDENT_ROWS}
select cardinality(a)::int4 as jobs
from ids`,
)
