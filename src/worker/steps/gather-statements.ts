import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { outcomeCopy } from '../../jobs/workflow/gathered-children.ts'
import type { ChildPage } from './reopen-statements.ts'

export interface ChildOutcomeRow {
  readonly child_id: string
  readonly position: number
  readonly state: 'completed' | 'dead' | 'cancelled'
  /** From `outcomeCopy`. Null: there is no copy, and the child's record is deleted. */
  readonly value: string | null
}

const PAGE_BYTES = 2_000_000

// The outcomes of the next children of a call that has ended. The child's record is read in two cases:
// - There is no copy, because `callMany` started the child, or a worker of 0.6.0 reported it.
// - The child has completed after a manual retry. The link would show that too once the record is deleted.
export const readChildOutcomes: Statement<ChildPage & { id: string }, ChildOutcomeRow> = statement(
  'read_child_outcomes',
  `
select child_id, position, state, value
from (
  select *, sum(octet_length(value)) over (order by position) - octet_length(value) as bytes_before
  from (
    select c.child_id, c.position, coalesce(f.state, c.outcome) as state, coalesce(f.value, c.value)::text as value
    from (
      select child_id, position, outcome, value
      from millrace.children
      where parent_id = $id::text and name = $name::text and position > $after::int
      order by position
      limit $max::int
    ) c
    left join lateral (
      select f.state, ${outcomeCopy('f')} as value
      from millrace.finished f
      where f.job_id = c.child_id and (c.value is null or c.outcome <> 'completed')
        and f.state in ('completed', c.outcome)
      limit 1
    ) f on true
  ) outcomes
) page
where (bytes_before < ${PAGE_BYTES}) is not false
order by position`,
)
