import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import type { FollowEnd } from './follow-events.ts'

export interface OutputPage {
  /** The position of the request. */
  readonly index: number
  /** Both are null if the job has no record. */
  readonly kind: string | null
  readonly created_at: number | null
  /** Null: the job has not ended. */
  readonly state: 'completed' | 'dead' | 'cancelled' | null
  readonly reason: FollowEnd['reason']
  /** JSON. */
  readonly progress: string | null
  /** Only of a job that has ended. */
  readonly is_truncated: boolean | null
  /** The run and number of the newest line of the log, if requested. */
  readonly last_line: string | null
  /** JSON: `[source_id, content]` of each batch, from the requested position on. Null if there is none. */
  readonly batches: string | null
  readonly has_more: boolean
}

const MAX_PAGE_BATCHES = 200

// The state and the batches are from one snapshot, so a job never seems to have ended without its last chunks. Positions
// have no gaps, so a range limits the rows. A kind without output has its progress in the lease until the run ends.
export const readOutputs: Statement<{ requests: string; max_bytes: number }, OutputPage> =
  statement(
    'read_outputs',
    `
select
  x.index, j.kind, floor(date_part('epoch', j.created_at) * 1000) as created_at, f.state,
  case when f.state = 'dead' then f.reason when f.superseded_by is not null then 'superseded' end as reason,
  coalesce(
    (
      select json_build_object('done', l.progress_done, 'total', l.progress_total, 'message', l.progress_message)::text
      from millrace.leases l
      where l.job_id = x.id and l.progress_done is not null and l.run > coalesce(p.run, 0)
    ),
    p.content
  ) as progress,
  case when f.state is not null then (
    select o.is_truncated from millrace.outputs o where o.job_id = x.id order by o.position desc limit 1
  ) end as is_truncated,
  case when x.has_log then (
    select l.run || ' ' || l.line from millrace.logs l where l.job_id = x.id order by l.run desc, l.line desc limit 1
  ) end as last_line,
  b.batches, b.has_more
from json_to_recordset($requests::text::json) as x(index int, id text, position int, has_log boolean)
left join lateral (select kind, created_at from millrace.jobs j where j.id = x.id limit 1) j on true
left join lateral (select state, reason, superseded_by from millrace.finished f where f.job_id = x.id limit 1) f on true
left join lateral (select run, content from millrace.outputs o where o.job_id = x.id and o.position = 0 limit 1) p on true
cross join lateral (
  select
    (json_agg(array[source_id, content]) filter (where fits))::text as batches,
    count(*) = ${MAX_PAGE_BATCHES} or bool_and(fits) is false as has_more
  from (
    select
      o.source_id, o.content,
      sum(octet_length(o.content)) over (order by o.position rows unbounded preceding) - octet_length(o.content) < $max_bytes::int as fits
    from millrace.outputs o
    where o.job_id = x.id and o.position >= x.position and o.position < x.position + ${MAX_PAGE_BATCHES}
    order by o.position
  ) o
) b`,
  )

export const readLatestOutput: Statement<
  { id: string },
  { position: number; source_id: string; content: string }
> = statement(
  'read_latest_output',
  `
select position, source_id, content
from (
  select *, sum(octet_length(content)) over (order by position desc) - octet_length(content) as later_bytes
  from (
    select position, source_id, content from millrace.outputs
    where job_id = $id::text and position > 0 order by position desc limit 5000
  ) o
) o
where later_bytes < 256000
order by position`,
)
