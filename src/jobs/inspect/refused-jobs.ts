// In SQL: which jobs are refused, and so wait until someone continues them (ADR 77).

/**
 * The condition of the index `ready_refused`, for an alias of `ready`. It does not ask for `retry`, because a merge of
 * 0.8.0 may have cleared the reason. The SQL functions that merge have the same condition.
 */
export const isRefused = (row: string): string =>
  `(${row}.due_at = 'infinity' and coalesce(${row}.reason, '') not in ('suspend', 'rerun', 'line'))`

/** For an alias of `journal`. `is true` keeps the planner from `journal_failures`, which has the failures of all jobs. */
export const isRefusalEntry = (row: string): string =>
  `(${row}.outcome = 'retried' and ${row}.due_at = 'infinity') is true`

/** A subquery with one row: the job's latest refusal. 0.8.0 may have trimmed that entry, but the job is still refused. */
export const lastRefusalOf = (jobId: string): string => `(
    select
      e.at, coalesce(x.error ->> 'message', 'the journal no longer has its error') as message,
      coalesce(x.error #>> '{refusal,code}', 'unknown') as code,
      (x.error #>> '{refusal,isRepeatable}')::boolean is true as is_repeatable
    from (select) one
    left join (
      select e.at, e.error from millrace.journal e
      where e.job_id between ${jobId} and ${jobId} and ${isRefusalEntry('e')}
      order by e.job_id desc, e.id desc
      limit 1
    ) e on true
    cross join lateral (select millrace.readable(e.error) as error) x
  )`
