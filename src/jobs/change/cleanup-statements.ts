import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { BLOCKS_CHILDREN, haltsKey, isUnneeded, removedWith } from '../retention-statements.ts'

export type CleanupParams = {
  readonly states: string
  /** Jobs that ended before this time. */
  readonly before: string
  /** Null: every kind. */
  readonly kind: string | null
  /** Continue after this id. */
  readonly after: string
  /** How many records the statement reads, matching or not. */
  readonly bound: number
}

export interface CleanupRow {
  readonly matched: number
  readonly looked_at: number
  readonly looked_until: string | null
}

// In the order of ids, so that no record is read twice. An index on the finish time would be the largest of all
// indexes, and be written for every job that ends.
const SEEN = `
seen as materialized (
  select ctid as tid, job_id, state, finished_at, kind, hook_id
  from millrace.finished
  where job_id > $after::text
  order by job_id
  limit $bound::int
),
scanned as (
  select count(*)::int4 as looked_at, max(job_id) as looked_until
  from seen
),
matching as (
  select tid
  from seen
  where state = any ($states::text::text[])
    and finished_at < $before::text::timestamptz
    and ($kind::text is null or kind = $kind::text)
    and ${isUnneeded('seen')}
    and ${haltsKey('seen')} is not true
)`

// A record that another session is moving or deleting is locked, and so skipped. If the job was retried, its payload stays.
export const cleanUpFinished: Statement<CleanupParams, CleanupRow> = statement(
  'clean_up_finished',
  `
with ${SEEN},
due as materialized (
  select f.ctid as tid
  from millrace.finished f
  where f.ctid = any (array(select tid from matching))
  for update skip locked
),
deleted as (
  delete from millrace.finished
  where ctid = any (array(select tid from due))
  returning job_id, ${BLOCKS_CHILDREN}
),
${removedWith('deleted')}
select cardinality(ids.a)::int4 as matched, scanned.looked_at, scanned.looked_until
from ids, scanned`,
)

export const countFinished: Statement<CleanupParams, CleanupRow> = statement(
  'count_finished',
  `
with ${SEEN}
select (select count(*) from matching)::int4 as matched, scanned.looked_at, scanned.looked_until
from scanned`,
)
