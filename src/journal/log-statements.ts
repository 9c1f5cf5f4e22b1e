import { statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'

/** How many lines a job keeps. */
export const MAX_LOG_LINES = 1_000

// A run may have ended since it wrote a line, and then its worker is in `finished` or in the journal. A job without a
// record gets no lines. If it is deleted at this moment, prune_leftovers deletes them. The statement is idempotent.
// Old lines are looked for only if a job can have too many.
export const appendLogs: Statement<{ lines: string; worker: string }, { added: number }> =
  statement(
    'append_logs',
    `
with x as materialized (
  select * from json_to_recordset($lines::text::json) as x(id text, run int, line int, at float8, message text)
),
own as materialized (
  select r.id, r.run
  from (select distinct id, run from x) r
  where coalesce(
    (select true from millrace.leases l where l.job_id = r.id and (l.run = r.run and l.worker = $worker::text) is true limit 1),
    (select true from millrace.finished f where f.job_id = r.id and (f.run = r.run and f.worker = $worker::text) is true limit 1),
    (
      select true from millrace.journal e where e.job_id = r.id and e.run = r.run and e.worker = $worker::text
      order by e.id desc limit 1
    )
  )
),
added as (
  insert into millrace.logs (job_id, run, line, at, message)
  select id, run, line, to_timestamp(at / 1000), message
  from x
  where (id, run) in (select id, run from own)
  on conflict (job_id, run, line) do nothing
  returning job_id, run, line
),
old as materialized (
  select o.tid
  from (
    select job_id, count(*) as lines from added group by job_id having max(run) > 1 or max(line) > ${MAX_LOG_LINES}
  ) a
  cross join lateral (
    select ctid as tid from millrace.logs l where l.job_id = a.job_id
    order by l.run desc, l.line desc
    offset greatest(0, ${MAX_LOG_LINES} - a.lines)
  ) o
),
due as materialized (
  select ctid as tid from millrace.logs where ctid = any (array(select tid from old)) for update skip locked
),
trimmed as (
  delete from millrace.logs where ctid = any (array(select tid from due))
)
select count(*)::int4 as added
from added`,
  )

export interface LogRow {
  readonly at: number
  readonly run: number
  readonly line: number
  readonly message: string
}

/** The lines beyond this position, in the order of the statement. */
export type LogParams = {
  readonly id: string
  readonly run: number
  readonly line: number
  readonly max_rows: number
}

const readLog = (name: string, order: 'asc' | 'desc'): Statement<LogParams, LogRow> =>
  statement(
    name,
    `
select (extract(epoch from l.at) * 1000)::float8 as at, l.run, l.line, l.message
from millrace.logs l
where l.job_id = $id::text and (l.run, l.line) ${order === 'asc' ? '>' : '<'} ($run::int, $line::int)
order by l.run ${order}, l.line ${order}
limit $max_rows::int`,
  )

export const readLogOldest: Statement<LogParams, LogRow> = readLog('read_log_oldest', 'asc')
export const readLogNewest: Statement<LogParams, LogRow> = readLog('read_log_newest', 'desc')
