import { readyRow } from '../../database/statement.ts'
import { NOT_CALLED } from '../../core/contracts/stored-markers.ts'

// A job is unread if workers have rejected its input in every run, so that its handler was never called. It may wait for a
// week, so it neither blocks nor supersedes the other jobs of its key. A lost run may have called the handler.

// Avoids reading the journal of a long-lived job. An unread one is dead after a tenth of these runs.
const MAX_RUNS = 1_000

/** `runs`: how many runs of the job have ended. A call that has changed the input since then may have corrected it. */
export const isUnread = (id: string, runs: string): string => `
        case when ${runs} between 1 and ${MAX_RUNS} then (
          select count(*) filter (where e.note = '${NOT_CALLED}') >= ${runs}
            and max(e.id) filter (where e.note = '${NOT_CALLED}')
              > coalesce(max(e.id) filter (where e.decision in ('replace', 'merge')), 0)
          from millrace.journal e
          where e.job_id = ${id}
        ) else false end`

/**
 * One row for a job in any state. `runs` omits a final rejection, which is not in the journal. `is_next`: it is due or held.
 *
 * With `=` instead of `between`, a plan for a nearly empty `ready` may scan all of `ready_claim`.
 */
export const progressOf = (id: string): string => `(
        (
          select nl.run - 1 as runs, true as is_leased, false as is_next
          from millrace.leases nl where nl.job_id = ${id} order by nl.job_id limit 1
        )
        union all (
          select nf.run - (nf.note is not distinct from '${NOT_CALLED}')::int, false, false
          from millrace.finished nf where nf.job_id = ${id} order by nf.job_id limit 1
        )
        union all (
          select nr.run, false, (nr.expires_at <= $now::text::timestamptz) is not true
            and (nr.reason = 'rerun' or nr.due_at <= $now::text::timestamptz)
          from ${readyRow(id, 'nr')}
        )
        limit 1
      )`
