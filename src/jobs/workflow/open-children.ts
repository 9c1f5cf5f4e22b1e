// One workflow may have nearly all children. The planner then expects a match in the first rows of the table for
// any parent, and without the plan settings it reads the whole table for each parent that has none. An order that only
// the index provides prevents this.

/** Whether any workflow has a child whose end is not reported. */
export const ANY_OPEN_CHILD = `((
      select true from millrace.children o where o.outcome is null order by o.parent_id, o.name, o.position limit 1
    ) is true)`

/** The same for one parent. */
export const hasOpenChild = (parent: string): string => `((
      select true from millrace.children o where o.parent_id = ${parent} and o.outcome is null
      order by o.name, o.position limit 1
    ) is true)`

/** The same for one call. `row` has its `job_id` and `name`. */
export const callHasOpenChild = (row: string): string => `((
      select true from millrace.children o where o.parent_id = ${row}.job_id and o.name = ${row}.name and o.outcome is null
      order by o.position limit 1
    ) is true)`
