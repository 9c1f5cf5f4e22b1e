import type { Runner } from '../../database/connections/executor.ts'
import { newJobRow } from '../enqueue/new-job.ts'
import type { EnqueueResult } from '../job.ts'
import { enqueueKeyedJob } from './insert-statements.ts'
import { timingParams } from './keyed-context.ts'
import type { KeyedContext } from './keyed-context.ts'
import { enqueueOneKeyed } from './keyed-enqueue.ts'
import {
  existingResult,
  insertedResult,
  neverMerges,
  throttleWindowOf,
  withRules,
} from './keyed-job.ts'
import type { KeyedJob } from './keyed-job.ts'

/**
 * Enqueues one job with a dedup key in the caller's transaction. Calls cannot be batched there, so the server decides the
 * common cases in one round trip, with the functions of `add_job`. The SQL function `needs_client` lists the other cases.
 */
export async function enqueueInTransaction(
  job: KeyedJob,
  runner: Runner,
  context: KeyedContext,
): Promise<EnqueueResult> {
  // The server's result would not tell a repeated id from a new one.
  if (job.hasCustomId) return enqueueOneKeyed(job, runner, context)
  const { payload, ...fields } = newJobRow(withRules(job))
  const [row] = await runner.run(enqueueKeyedJob, {
    job: JSON.stringify({ ...fields, dedup_key: job.keyed.key }),
    payload,
    mode: JSON.stringify(modeOf(job)),
    ...timingParams(context),
  })
  if (row === undefined || row.job_id === null)
    return enqueueOneKeyed(job, runner, { ...context, hasConflict: true })
  if (row.job_id === job.id) return insertedResult(job)
  return existingResult(job, row.job_id, row.is_replaced ? 'replaced' : 'kept')
}

/** The argument `mode` of the SQL function `write_job`. */
function modeOf(job: KeyedJob): object {
  const { mode, definition } = job.keyed
  if (neverMerges(job)) return { ...mode, throttleMs: throttleWindowOf(job)?.window_ms }
  if (mode.type === 'debounce') return { ...mode, merge: 'replace' }
  const merge = typeof definition.merge === 'string' ? definition.merge : 'function'
  return { ...mode, merge }
}
