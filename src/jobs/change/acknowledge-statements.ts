import { NOW, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import type { DecisionParams } from '../../journal/decisions.ts'
import { ANY_KIND } from '../../journal/job-decisions.ts'

type AcknowledgeParams = DecisionParams & {
  readonly ids: string
  readonly died_before: string
  /** The audit entry of an earlier chunk of the same call. */
  readonly decision: string | null
  /** For the audit entry: the id, if the caller selected only one job. */
  readonly job_id: string | null
}

interface AcknowledgeRow {
  readonly job_id: string
  /** False if it was acknowledged already, or died too late. */
  readonly is_changed: boolean
  readonly decision: string | null
}

// The audit entry is written in the same commit. The journal gets no entry, because the job's state does not change.
export const acknowledgeJobs: Statement<AcknowledgeParams, AcknowledgeRow> = statement(
  'acknowledge_jobs',
  `
with locked as materialized (
  select job_id, acknowledged_at is null and finished_at < $died_before::text::timestamptz as is_changed
  from millrace.finished
  where job_id = any ($ids::text::text[]) and (state = 'dead') is true
  for no key update skip locked
),
changed as (
  update millrace.finished
  set acknowledged_at = ${NOW}, acknowledged_by = $by::text, acknowledged_why = $why::text
  where job_id = any (array(select job_id from locked where is_changed))
  returning kind
),
total as materialized (
  select count(*) as jobs, case when min(kind) = max(kind) then min(kind) else '${ANY_KIND}' end as name
  from changed
  having count(*) > 0
),
decided as (
  insert into millrace.decisions (at, what, name, job_id, decided_by, why, job_count)
  select ${NOW}, 'acknowledge-jobs', name, $job_id::text, $by::text, $why::text, jobs
  from total
  where $decision::text is null
  returning id
),
counted as (
  update millrace.decisions d
  set job_count = d.job_count + t.jobs, name = case when d.name = t.name then d.name else '${ANY_KIND}' end
  from total t
  where d.id = $decision::text::bigint
)
select job_id, is_changed, coalesce($decision::text, (select id::text from decided)) as decision
from locked`,
)
