import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { NEW_JOB_COLUMNS, hintsOf } from '../enqueue/enqueue-statements.ts'
import type { NewJobRow } from '../enqueue/enqueue-statements.ts'
import { begunWorkflow, hasSteps } from './begun-workflows.ts'

/** What the database has for a new job whose key is taken. */
export interface KeyLook {
  /** The id of the new job. */
  readonly asked: string
  /** The same id, if a job has it already; and when that was enqueued. */
  readonly repeated: string | null
  readonly repeated_at: number | null
  /** If the id was merged before: into which job, how and when. */
  readonly merged_into: string | null
  readonly merged_as: string | null
  readonly merged_at: number | null
  /** A running job with the same key that is not to be cancelled, or a workflow that has begun. */
  readonly running: string | null
  /** The waiting job to merge with. The version of its row guards the merge. */
  readonly job_id: string | null
  readonly row_place: string | null
  readonly row_version: string | null
  readonly run: number | null
  readonly failures: number | null
  readonly payload: string | null
  readonly carry: string | null
}

// Reads all that the decision needs in one snapshot. The oldest job of a key is the one with an empty
// `sibling`, or the one with the lowest `sibling`: so two index probes find it, however many there are.
const look = (workflow: string, takesMerges: string): string => `
with x as materialized (
  select * from json_to_recordset($asks::text::json) as a(id text, kind text, dedup_key text)
)
select
  x.id as asked,
  j.id as repeated,
  (extract(epoch from j.created_at) * 1000)::float8 as repeated_at,
  m.job_id as merged_into, m.decision as merged_as,
  (extract(epoch from m.at) * 1000)::float8 as merged_at,
  coalesce((
    select min(l.job_id)
    from millrace.leases l
    where l.kind = x.kind and l.dedup_key = x.dedup_key and l.cancel_requested_at is null
  ), ${workflow}) as running,
  c.job_id, c.ctid::text as row_place, c.xmin::text as row_version, c.run, c.failures,
  (select b.payload::text from millrace.jobs b where b.id = c.job_id) as payload,
  (select s.carry::text from millrace.carries s where s.job_id = c.job_id) as carry
from x
left join lateral (select id, created_at from millrace.jobs where id = x.id limit 1) j on true
left join lateral (select job_id, decision, at from millrace.journal where asked_id = x.id limit 1) m on true
left join lateral (
  select k.*
  from (
    (
      select r.job_id, r.ctid, r.xmin, r.run, r.failures
      from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling = ''
        and (r.expires_at is null or r.expires_at > $now::text::timestamptz)
      limit 1
    )
    union all
    (
      select r.job_id, r.ctid, r.xmin, r.run, r.failures
      from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling > '' and ${takesMerges}
        and (r.expires_at is null or r.expires_at > $now::text::timestamptz)
      order by r.sibling
      limit 1
    )
  ) k
  order by k.job_id
  limit 1
) c on true`

export const lookAtKeys: Statement<{ asks: string }, KeyLook> = statement(
  'look_at_keys',
  look('null', 'true'),
)

// The same if a waiting job has run before, and so may be a workflow. It takes longer to plan.
export const lookBesideWorkflows: Statement<{ asks: string }, KeyLook> = statement(
  'look_beside_workflows',
  look(begunWorkflow('x'), `not ${hasSteps('r')}`),
)

/** A new job, the waiting job it is merged with, and the decision. */
export interface MergeRow extends Omit<NewJobRow, 'payload'> {
  readonly job_id: string
  readonly row_place: string
  readonly row_version: string
  readonly decision: 'keep' | 'replace' | 'merge'
  /** The new input. Left out if the waiting job keeps its own. */
  readonly payload?: string
  /** The carry that a merge function returned. */
  readonly carry?: string
  readonly debounce_ms?: number
  readonly at_most_ms?: number
}

export type MergeParams = {
  readonly merges: string
  readonly asked_at: string
  readonly hint_until: string
}

export interface MergedRow {
  readonly asked: string
  readonly job_id: string
  readonly decision: MergeRow['decision']
  readonly kind: string
  /** The new input runs before the `at` of its call. */
  readonly is_early: boolean
}

// Writes merges. A row of `ready` is updated even if no value changes: a claim with an older
// snapshot then misses the row, and does not run the old input. Each row is locked first, in the
// order of the keys, and only in the version that was read. If the job was merged, claimed or moved
// in between, nothing is written, and the enqueue reads it again.
export const mergeIntoKeys: Statement<MergeParams, MergedRow> = statement(
  'merge_into_keys',
  `
with x as materialized (
  select *
  from json_to_recordset($merges::text::json) as a(
    job_id text, row_place text, row_version text, decision text, carry text, debounce_ms float8, at_most_ms float8,${NEW_JOB_COLUMNS}
  )
),
held as materialized (
  select
    x.*, h.tid,
    greatest($now::text::timestamptz, x.due_at, $asked_at::text::timestamptz + x.delay_ms * interval '1 millisecond') as due,
    coalesce(x.expires_at, $asked_at::text::timestamptz + x.expires_after_ms * interval '1 millisecond') as expiry,
    (select j.created_at from millrace.jobs j where j.id = x.job_id) + x.at_most_ms * interval '1 millisecond' as latest
  from x
  cross join lateral (
    select r.ctid as tid
    from millrace.ready r
    where r.job_id = x.job_id
      and r.ctid = x.row_place::tid
      and r.xmin = x.row_version::xid
      and (r.expires_at is null or r.expires_at > $now::text::timestamptz)
    limit 1
    for no key update
  ) h
  where (select true from millrace.journal e where e.asked_id = x.id limit 1) is null
),
changed as (
  update millrace.ready r
  set
    queue = case when a.decision = 'keep' then r.queue else a.queue end,
    priority = case when a.decision = 'keep' then r.priority else least(r.priority, a.priority) end,
    lease_ms = case when a.decision = 'keep' then r.lease_ms else a.lease_ms end,
    due_at = case
      when a.decision = 'keep' or r.reason = 'rerun' then r.due_at
      when a.debounce_ms is not null
        then greatest(
          least(a.latest, $asked_at::text::timestamptz + a.debounce_ms * interval '1 millisecond'),
          a.due_at,
          $asked_at::text::timestamptz + a.delay_ms * interval '1 millisecond'
        )
      else least(r.due_at, a.due)
    end,
    expires_at = case
      when a.decision = 'keep' then r.expires_at
      when r.expires_at is not null and a.expiry is not null then greatest(r.expires_at, a.expiry)
    end,
    failures = case when a.decision = 'replace' then 0 else r.failures end,
    reason = case when a.decision = 'replace' and r.reason <> 'rerun' then null else r.reason end
  from held a
  where r.ctid = any (array(select tid from held))
    and r.job_id = a.job_id
  returning
    r.job_id, r.queue, r.due_at, r.run, r.failures, r.priority,
    a.id as asked, a.decision, a.payload, a.options, a.carry, r.kind,
    (a.decision <> 'keep' and a.due_at > greatest(r.due_at, $now::text::timestamptz)) is true as is_early
),
body as (
  update millrace.jobs j
  set
    payload = c.payload::json,
    queue = c.queue,
    priority = c.priority,
    options = c.options::json
  from changed c
  where j.id = any (array(select job_id from changed where decision <> 'keep'))
    and j.id = c.job_id
),
uncarried as (
  delete from millrace.carries
  where job_id = any (array(select job_id from changed where decision = 'replace'))
),
carried as (
  insert into millrace.carries (job_id, carry)
  select job_id, carry::json
  from changed
  where decision = 'merge' and carry is not null
  on conflict (job_id) do update set carry = excluded.carry
),
logged as (
  insert into millrace.journal (job_id, at, outcome, run, failures, due_at, decision, asked_id)
  select job_id, $asked_at::text::timestamptz, 'merged', run, failures, due_at, decision, asked
  from changed
),
${hintsOf('changed')}
select changed.asked, changed.job_id, changed.decision, changed.kind, changed.is_early
from changed
where (select sent from hints) is not null`,
)

// After a lost response: were these jobs merged? The time shows that this call did it.
export const mergedAsks: Statement<{ ids: string; asked_at: string }, { id: string }> = statement(
  'merged_asks',
  `
select asked_id as id
from millrace.journal
where asked_id = any ($ids::text::text[])
  and at = $asked_at::text::timestamptz`,
)
