import { instantText } from '../core/time/instant-text.ts'
import type { Runner } from '../database/connections/executor.ts'
import { statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'
import type { DecisionParams } from './decisions.ts'

/** The name of a decision about jobs whose kinds are not known. */
export const ANY_KIND = 'jobs'

export type OpenParams = DecisionParams & {
  readonly what: string
  readonly name: string
  readonly job_id: string | null
  readonly change: string | null
}

// Runs before the change, so that no change lacks a record. The count stays null if the process dies.
export const openJobDecision: Statement<OpenParams, { id: string }> = statement(
  'open_job_decision',
  `
insert into millrace.decisions as d (at, what, name, job_id, decided_by, why, change)
values ($now::text::timestamptz, $what::text, $name::text, $job_id::text, $by::text, $why::text, $change::text::json)
returning d.id::text as id`,
)

// Stores the count, or adds it to the row of an earlier step of the same change. A change of no jobs leaves no row.
export const closeJobDecision: Statement<
  { readonly id: string; readonly count: number | null; readonly since: string | null },
  Record<string, never>
> = statement(
  'close_job_decision',
  `
with own as materialized (
  select d.id, d.what, d.name, d.decided_by, d.why, d.change::text as change, coalesce($count::int, d.job_count) as jobs
  from millrace.decisions d
  where d.id = $id::text::bigint
),
added as (
  update millrace.decisions d
  set job_count = d.job_count + (select o.jobs from own o)
  where d.id = (
    select e.id
    from own o
    cross join lateral (
      select e.id
      from millrace.decisions e
      where e.what = o.what and e.name = o.name and e.at >= $since::text::timestamptz
        and (e.id < o.id and e.job_count is not null and (e.decided_by, e.why, e.change::text) is not distinct from (o.decided_by, o.why, o.change)) is true
      order by e.at
      limit 1
    ) e
  )
  returning d.id
),
dropped as (
  delete from millrace.decisions d
  where d.id = $id::text::bigint and ($count::int = 0 or (select true from added))
  returning d.id
)
update millrace.decisions d
set job_count = (select o.jobs from own o)
where d.id = $id::text::bigint and (select true from dropped) is null`,
)

interface DecisionEnd {
  readonly id: string
  /** Null: the row has its count already. */
  readonly count: number | null
  /** When the first step of the change began. Null: there was no earlier step. */
  readonly since: number | null
}

/** Never rejects: the jobs have changed and the row exists, so the caller must not report a failure. */
export async function closeDecision(
  runner: Runner,
  { id, count, since }: DecisionEnd,
): Promise<void> {
  const params = { id, count, since: since === null ? null : instantText(since) }
  await runner.run(closeJobDecision, params).catch(() => undefined)
}
