import { statement } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'
import { NO_BODIES, RECORD_JOINS, recordColumns } from '../inspect-statements.ts'
import type { JobRow } from '../inspect-statements.ts'
import { errorMatches } from './error-key.ts'
import type { ErrorParams } from './error-key.ts'
import { NAMES_MATCH } from '../list/match-statements.ts'

export type DeadParams = ErrorParams & {
  readonly kinds: string | null
  readonly queues: string | null
  readonly groups: string | null
  /** The walk starts beyond this time of death, in microseconds, and this id. */
  readonly died_at: string
  readonly id: string
  /** How many dead jobs the statement reads, matching or not. */
  readonly bound: number
  /** The maximum number that it returns. */
  readonly most: number
}

/** Each row also says how far the statement read. A page without a match is one row without id. */
export interface DeadRow extends Omit<JobRow, 'id'> {
  readonly id: string | null
  readonly died_at: string | null
  /** How many jobs were read up to this one, also with the last row. */
  readonly nth: number | null
  /** The last job that was read, and how many were. */
  readonly last_id: string | null
  readonly last_died_at: string | null
  readonly looked: number
}

const microseconds = (column: string): string =>
  `(extract(epoch from ${column}) * 1000000)::bigint::text`

// Walks the index finished_deaths from a time and an id.
const walkDeaths = (beyond: '<' | '>', order: 'desc' | 'asc'): string => `
with since as materialized (
  select timestamptz 'epoch' + $died_at::text::bigint * interval '1 microsecond' as died_at
),
walked as materialized (
  select job_id, kind, queue, finished_at, row_number() over (order by finished_at ${order}, job_id ${order})::int4 as nth
  from (
    select job_id, kind, queue, finished_at
    from millrace.finished
    where state = 'dead'
      and finished_at ${beyond}= (select died_at from since)
      and (finished_at ${beyond} (select died_at from since) or job_id ${beyond} $id::text)
    order by finished_at ${order}, job_id ${order}
    limit $bound::int
  ) w
),
found as materialized (
  select s.job_id, s.finished_at, s.nth
  from walked s
  where ${NAMES_MATCH}
    and ${errorMatches('s.job_id')}
  order by s.nth
  limit $most::int
)
select
  last_scanned.job_id as last_id, ${microseconds('last_scanned.finished_at')} as last_died_at, coalesce(last_scanned.nth, 0) as looked, m.*
from (select) one
left join (select * from walked order by nth desc limit 1) last_scanned on true
left join (
  select ${microseconds('found.finished_at')} as died_at, found.nth, ${recordColumns(NO_BODIES)}
  from found
  cross join lateral (select * from millrace.jobs j where j.id = found.job_id limit 1) j
  ${RECORD_JOINS}
) m on true
order by m.nth`

export const listDead: Statement<DeadParams, DeadRow> = statement(
  'list_dead',
  walkDeaths('<', 'desc'),
)

export const listDeadOldest: Statement<DeadParams, DeadRow> = statement(
  'list_dead_oldest',
  walkDeaths('>', 'asc'),
)
