// In SQL: which jobs wait for corrected code (ADR 77). `row` is the alias of a row of `ready`.

/** The condition of the index `ready_refused`. It does not ask for `retry`, because a merge may clear the reason. */
export const isRefused = (row: string): string =>
  `(${row}.due_at = 'infinity' and coalesce(${row}.reason, '') not in ('suspend', 'rerun', 'line'))`

/** A subquery for the journal entries of the job's refused runs. */
export const refusalsOf = (jobId: string): string =>
  `(select * from millrace.journal e where e.job_id = ${jobId} and e.outcome = 'retried' and e.due_at = 'infinity')`

/** A subquery for the latest of them, with the fields of its error. */
export const lastRefusalOf = (jobId: string): string => `(
    select
      e.at, e.worker, x.error ->> 'message' as message, x.error #>> '{refusal,code}' as code,
      (x.error #>> '{refusal,isRepeatable}')::boolean as is_repeatable
    from (select * from ${refusalsOf(jobId)} e order by e.id desc limit 1) e
    cross join lateral (select millrace.readable(e.error) as error) x
  )`
