import { HINTS_FIT } from '../../database/notifier/notification-queue.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

export interface AppendedRow {
  /** The position of the batch in the request. */
  readonly index: number
  /** `busy`: try again. `orphaned`: the parent is deleted, or has given up this child. `lost`: the lease is gone. */
  readonly status: 'stored' | 'busy' | 'orphaned' | 'lost'
  /** Of the newest batch of the output that the statement knows. */
  readonly position: number
  readonly total_bytes: number
}

// A notification has at most 8 000 bytes.
const IDS_PER_HINT = 250

const INSERT = `insert into millrace.outputs (
    job_id, position, total_bytes, is_truncated, is_base, source_id, run, write_id, content, marks
  )`

// A batch takes the position after the last committed one, and the primary key lets one writer have it. So positions are
// in commit order, and no reader skips a batch. A write that is repeated either sees its first try, or competes with it
// for the position. The lock on the lease keeps the next run from starting before this commit.
export const appendOutputs: Statement<
  { batches: string; worker: string; hint_until: string },
  AppendedRow
> = statement(
  'append_outputs',
  `
with x as materialized (
  select
    x.*, coalesce(x.parent, x.id) collate "C" as job_id, coalesce(tail.position, 0) as position,
    coalesce(tail.total_bytes, 0) as total_bytes, tail.is_truncated is true as was_truncated,
    case
      when tail.position > x.after and (
        select true from millrace.outputs o
        where o.job_id = coalesce(x.parent, x.id) and o.position > x.after and o.write_id = x.write_id
        order by o.position
        limit 1
      ) then 'stored'
      when (
        select true from millrace.leases l
        where l.job_id = x.id and (l.run = x.run and l.worker = $worker::text) is true
        for key share skip locked
      ) is null then coalesce(
        (select 'busy' from millrace.leases l where l.job_id = x.id and (l.run = x.run and l.worker = $worker::text) is true),
        'lost'
      )
      when x.parent is not null and (
        select (select true from millrace.jobs j where j.id = c.parent_id) from millrace.children c where c.child_id = x.id
      ) is null then 'orphaned'
    end as status
  from json_to_recordset($batches::text::json) as x(
    index int, id text, run int, parent text, after int, write_id text, content text, bytes int, marks text, progress text,
    is_truncated boolean, is_base boolean, is_restart boolean
  )
  left join lateral (
    select o.position, o.total_bytes, o.is_truncated
    from millrace.outputs o
    where o.job_id = coalesce(x.parent, x.id)
    order by o.position desc
    limit 1
  ) tail on true
),
numbered as materialized (
  select
    job_id, row_number() over w as rank, position,
    total_bytes + sum(case when is_restart then -total_bytes else bytes end) over w as total_bytes,
    was_truncated or bool_or(is_truncated is true) over w as is_truncated, is_base is true as is_base,
    id, run, write_id, content, marks
  from x
  where status is null and content is not null
  window w as (partition by job_id order by index rows unbounded preceding)
),
first_batches as (
  ${INSERT}
  select job_id, position + rank, total_bytes, is_truncated, is_base, id, run, write_id, content, marks
  from numbered
  where rank = 1
  order by job_id
  on conflict (job_id, position) do nothing
  returning job_id
),
later_batches as (
  ${INSERT}
  select job_id, position + rank, total_bytes, is_truncated, is_base, id, run, write_id, content, marks
  from numbered
  where rank > 1 and (job_id in (select job_id from first_batches)) is true
),
reported as (
  ${INSERT}
  select id, 0, 0, false, false, id, run, '', progress, null
  from x
  where progress is not null and coalesce(status, 'orphaned') = 'orphaned'
  on conflict (job_id, position) do update set content = excluded.content, run = excluded.run
  returning job_id
),
hints as (
  select count(pg_notify('{{channel}}', 'output ' || array_to_string(c.ids[n : n + ${IDS_PER_HINT - 1}], ' '))) as sent
  from (select array(select job_id from first_batches union all select job_id from reported) as ids offset 0) c
  cross join lateral generate_series(1, cardinality(c.ids), ${IDS_PER_HINT}) n
  where $now::text::timestamptz <= $hint_until::text::timestamptz and ${HINTS_FIT}
)
select
  index,
  coalesce(status, case when content is null or job_id in (select job_id from first_batches) then 'stored' else 'busy' end) as status,
  position + (status is null and content is not null)::int as position,
  (total_bytes + case when status is null then bytes else 0 end)::float8 as total_bytes
from x
where (select sent from hints) is not null`,
)

// The text equals the one that `read_outputs` builds from a lease, so a reader does not get the same value twice.
export const saveLastProgress: Statement<{ runs: string; worker: string }, { job_id: string }> =
  statement(
    'save_last_progress',
    `
${INSERT}
select id, 0, 0, false, false, id, run, '', json_build_object('done', done, 'total', total, 'message', message)::text, null
from json_to_recordset($runs::text::json) as x(id text, run int, done float8, total float8, message text)
where (
  select true from millrace.leases l
  where l.job_id = x.id and (l.run = x.run and l.worker = $worker::text) is true
  for key share skip locked
)
on conflict (job_id, position) do update set content = excluded.content, run = excluded.run
returning job_id`,
  )

/** What a run needs to know about the output that it continues. The strings other than `parent` and `progress` are JSON arrays. */
export interface OutputHistory {
  /** Null: the run writes to the output of its own job. */
  readonly parent: string | null
  readonly position: number
  readonly total_bytes: number
  /** `[run, marks]` in the order of the batches. The run is null for a child that a manual retry has replaced. */
  readonly marks: string | null
  /** `[name, outcome, run]` of each step. */
  readonly steps: string | null
  readonly paused_runs: string | null
  /** The run after which the job was last retried manually. */
  readonly retried_after: number | null
  /** The run after which a duplicate last changed its input. */
  readonly merged_after: number | null
  /** JSON: the last progress of the job itself. */
  readonly progress: string | null
}

// A first run finds marks only if a deleted child is started again with its id. It then needs all of them.
// So does the first run after a merge, which may discard them all.
export const readOutputHistory: Statement<
  { id: string; run: number; to_parent: boolean },
  OutputHistory
> = statement(
  'read_output_history',
  `
with runs as materialized (
  select
    (json_agg(run) filter (where outcome = 'paused'))::text as paused_runs,
    max(run) filter (where outcome = 'redriven') as retried_after,
    max(run) filter (where decision in ('replace', 'merge')) as merged_after
  from (select run, outcome, decision from millrace.journal e where e.job_id = $id::text order by e.id desc limit 1000) e
),
target as materialized (
  select
    p.parent, coalesce(p.parent, $id::text) as job_id,
    coalesce((
      select case when o.run > coalesce((select merged_after from runs), 0) then o.position end
      from millrace.outputs o
      where $run::int > 1 and o.source_id = $id::text and o.marks is not null
        and (o.is_base and o.job_id = coalesce(p.parent, $id::text)) is true
      order by o.position desc
      limit 1
    ), 0) as base
  from (select (select c.parent_id from millrace.children c where $to_parent::boolean and c.child_id = $id::text) as parent) p
)
select
  t.parent, coalesce(tail.position, 0) as position, coalesce(tail.total_bytes, 0)::float8 as total_bytes,
  (
    select json_agg(json_build_array(m.run, m.marks) order by m.position)::text
    from (
      select o.position, o.run, o.marks
      from millrace.outputs o
      where o.source_id = $id::text and o.position >= t.base and o.marks is not null and (o.job_id = t.job_id) is true
      union all
      select o.position, null, o.marks
      from millrace.outputs o
      where runs.retried_after is not null and t.parent is null and o.job_id = $id::text and o.position >= t.base
        and (o.marks is not null and o.source_id <> o.job_id) is true
        and (select true from millrace.children c where c.child_id = o.source_id) is null
    ) m
  ) as marks,
  (
    select json_agg(json_build_array(s.name, s.outcome, s.run))::text
    from millrace.steps s
    where s.job_id = $id::text and s.name <> ''
  ) as steps,
  runs.paused_runs, runs.retried_after, runs.merged_after,
  (select o.content from millrace.outputs o where o.job_id = $id::text and o.position = 0) as progress
from target t
cross join runs
left join lateral (
  select o.position, o.total_bytes from millrace.outputs o where o.job_id = t.job_id order by o.position desc limit 1
) tail on true`,
)
