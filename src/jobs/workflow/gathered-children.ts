import { sqlOption } from '../../core/job-options.ts'

// The row in `children` keeps a copy of the result or error of each child of `run.gather`, so that the child's record
// may be deleted (ADR 75).

/** Whether this row of `children` belongs to a `run.gather`. Null if the child has no record. */
export const isGathered = (link: string): string =>
  `(select ${sqlOption('isGathered')} is not null from millrace.jobs j where j.id = ${link}.child_id limit 1)`

/** The result or error of a row of `finished`, in a JSON array. A result of `undefined` then differs from a missing copy. */
export const outcomeCopy = (row: string): string =>
  `('[' || coalesce((case when ${row}.state = 'completed' then ${row}.result else ${row}.error end)::text, '') || ']')::json`

/** The `value` of a row of `children`, given the child's row of `finished`. Null for a child of `callMany`. */
export const linkValue = (link: string, row: string): string => `case
        when ${link}.position = 0 then case when ${row}.state = 'completed' then ${row}.result else ${row}.error end
        when ${isGathered(link)} then ${outcomeCopy(row)}
      end`
