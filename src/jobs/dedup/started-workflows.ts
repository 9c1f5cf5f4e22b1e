// A workflow that has recorded a step accepts no merges: its later steps would get a different input than its earlier
// ones. So for its dedup key it counts as running, also while it is pending.

/** Whether the job with this id has recorded a step, like the SQL function `has_recorded_step`. Failed attempts do not count. */
export const hasRecordedStep = (id: string): string => `(
        select true from millrace.steps s where s.job_id = ${id} and (s.outcome <> 'waiting' or s.failures is null) limit 1
      ) is true`

/** The same for a row of `ready` or `leases`. */
export const hasSteps = (row: string): string =>
  `(${row}.run > 0 and ${hasRecordedStep(`${row}.job_id`)})`

/** Also true if the only attempts failed or were interrupted, unless a manual retry has forgotten them. */
export const hasAttempts = (id: string): string =>
  `(select true from millrace.steps s where s.job_id = ${id} and s.start_order > 0 limit 1) is true`

/** Whether a step has begun. That includes one which a manual retry has forgotten, because it keeps its idempotency key. */
export const hasBegunStep = (id: string): string =>
  `(select true from millrace.steps s where s.job_id = ${id} limit 1) is true`
