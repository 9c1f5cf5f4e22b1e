import { checkOptions } from '../../core/options.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { checkInstant } from '../../core/time/instant.ts'
import { readDecision } from '../../journal/decisions.ts'
import { closeDecision } from '../../journal/job-decisions.ts'
import type { JobFilter } from '../inspect/list/list-options.ts'
import { acknowledgeJobs } from './acknowledge-statements.ts'
import { parseBulkCursor } from './bulk-chunks.ts'
import { changeJobs, isIds, STEP_OPTIONS } from './bulk.ts'
import type { BulkContext, Change, ChangedStep, Ids, StepOptions } from './bulk.ts'

/** Marks dead jobs as seen. A job keeps its first acknowledgement. */
export async function acknowledge(
  which: Ids | JobFilter,
  options: StepOptions,
  context: BulkContext,
): Promise<ChangedStep> {
  checkOptions('acknowledge()', options, STEP_OPTIONS)
  // Otherwise a variable that is not set would silence the deaths of all kinds.
  const byAndWhy = readDecision(options)
  const { startedAt, now } = parseBulkCursor(options.cursor, context.clock)
  let decision: string | null = null

  const apply: Change['apply'] = async (ids, _states, skip) => {
    const rows = await context.runner().run(acknowledgeJobs, {
      ids,
      died_before: diedBefore(which, startedAt ?? now),
      decision,
      job_id: onlyId(which),
      ...byAndWhy,
    })
    decision = rows[0]?.decision ?? decision
    for (const row of rows) if (!row.is_changed) skip(row.job_id)
    return rows.flatMap((row) => (row.is_changed ? row.job_id : []))
  }

  const changed = await changeJobs(which, { states: ['dead'], apply }, { options, context })
  if (decision !== null && startedAt !== null) {
    await closeDecision(context.runner(), { id: decision, count: null, since: startedAt })
  }
  return changed
}

/** The caller cannot have seen a death that happens during the call, so a filter leaves it out. */
function diedBefore(which: Ids | JobFilter, startedAt: number): string {
  if (isIds(which)) return 'infinity'
  const { finishedBefore } = which
  const before =
    finishedBefore === undefined ? Infinity : checkInstant('finishedBefore', finishedBefore)
  return instantText(Math.min(before, startedAt + 1))
}

function onlyId(which: Ids | JobFilter): string | null {
  const ids = isIds(which) ? which : (which.id ?? [])
  if (typeof ids === 'string') return ids
  return ids.length === 1 ? (ids[0] ?? null) : null
}
