// SQL about the row `f` of `finished`. Findings and filters share it, so that a suggested command selects what was reported.

// If a step or a child gives up, its workflow fails with that as the cause. Findings test thousands of errors, so only
// those with the word are parsed.
export const GAVE_UP = `(f.reason = 'gave-up' or case
        when strpos(f.error::text, '"GiveUp"') > 0 then (millrace.readable(f.error) -> 'causes')::jsonb @> '[{"name": "GiveUp"}]'
      end)`
export const PARENT = '(select c.parent_id from millrace.children c where c.child_id = f.job_id)'

/** The reason of its death, or `gave-up` if that is the cause. */
export const CAUSE: string = `case when ${GAVE_UP} then 'gave-up' else f.reason end`

// The acknowledgement of a workflow covers its dead descendants. `ancestors` follows the chain of dead parents.
export const IS_ACKNOWLEDGED: string = `(
      f.acknowledged_at is not null
      or ${PARENT} is not null and exists (
        with recursive ancestors as (
          select f.job_id, f.acknowledged_at
          union
          select p.*
          from ancestors a
          cross join lateral (
            select p.job_id, p.acknowledged_at
            from millrace.finished p
            where p.job_id = (select c.parent_id from millrace.children c where c.child_id = a.job_id) and (p.state = 'dead') is true
            limit 1
          ) p
        )
        select from ancestors a where a.acknowledged_at >= f.finished_at
      )
    )`
