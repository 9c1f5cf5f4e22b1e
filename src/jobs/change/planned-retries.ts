import type { Runner } from '../../database/connections/executor.ts'
import { documentOf, errorOf } from '../inspect/records.ts'
import { planRetry } from '../workflow/retry-plan.ts'
import type { HookState, RetryPlan, StepFacts } from '../workflow/retry-plan.ts'
import { idsText } from './bulk-chunks.ts'
import { redriveJobs, retriableJobs } from './redrive-statements.ts'
import type { EndedAncestor, EndedRow, RedriveParams } from './redrive-statements.ts'

/** A job that `retry` has skipped because of `whenDead` or `whenCancelled`. */
export interface BlockedJob {
  readonly id: string
  /**
   * Why it was skipped:
   *
   * - `hook-unfinished`: its hook, or the hook of a child, has not ended. Retry after it has.
   * - `hook-has-run`: it is a workflow or has one as a child, and the hook may have undone its
   *   steps. Requires `force`.
   * - `hook-obsolete`: it is itself a hook and its job was retried, or it is a child of a deleted
   *   workflow that had a hook. Requires `force`.
   */
  readonly reason: NonNullable<HookState> | 'hook-obsolete'
  /**
   * Set if it is a child job, and the reason applies to a workflow that called it, directly or
   * through other children. This is the id of that workflow.
   */
  readonly workflow?: string
}

export interface PlannedJob {
  readonly row: EndedRow
  readonly steps: readonly StepFacts[]
  /** Null: it has no step named `from`. */
  readonly plan: RetryPlan | null
  readonly blockedBy: Omit<BlockedJob, 'id'> | null
}

export function isRetriable({ plan, blockedBy }: PlannedJob): boolean {
  return plan !== null && blockedBy === null
}

/** Reads the dead and cancelled jobs among the ids, and decides what a retry does to each. */
export async function planJobs(
  runner: Runner,
  which: { readonly ids: string; readonly states: string },
  { from, force = false }: { readonly from?: string | undefined; readonly force?: boolean } = {},
): Promise<readonly PlannedJob[]> {
  const rows = await runner.run(retriableJobs, which)
  const jobs = rows.map((row): PlannedJob => {
    const steps = documentOf<readonly StepFacts[]>(row.steps ?? '[]')
    const plan = planRetry(
      { steps, error: errorOf(row.error), isCleanedUp: row.is_cleaned_up },
      from,
    )
    const forgotten = new Set(plan?.forget)
    const calls = steps.filter(({ name }) => forgotten.has(name))
    const states = new Set([row.hook_state, ...calls.map(({ child_hook }) => child_hook)])
    const reason = blockReasonOf(states, row.is_obsolete, force)
    return { row, steps, plan, blockedBy: reason === null ? null : { reason } }
  })
  const retried = jobs.filter((job) => isRetriable(job) && !blockOfAncestors(job.row, force))
  const obsolete = new Set(retried.map(({ row }) => row.hook_id))
  return jobs.map((job) => ({
    ...job,
    blockedBy: obsolete.has(job.row.job_id)
      ? { reason: 'hook-obsolete' }
      : (job.blockedBy ?? blockOfAncestors(job.row, force, obsolete)),
  }))
}

/**
 * A child does part of its workflow's work, such as shipping a refunded order, so the same hooks block it.
 * `obsolete`: the hooks of jobs that are retried together with it.
 */
function blockOfAncestors(
  { ancestors }: EndedRow,
  isForced: boolean,
  obsolete?: ReadonlySet<string | null>,
): PlannedJob['blockedBy'] {
  if (ancestors === null) return null
  for (const { id, hook_state, is_obsolete } of documentOf<readonly EndedAncestor[]>(ancestors)) {
    const reason =
      obsolete?.has(id) === true
        ? 'hook-obsolete'
        : blockReasonOf(new Set([hook_state]), is_obsolete, isForced)
    if (reason !== null) return { reason, workflow: id }
  }
  return null
}

function blockReasonOf(
  states: ReadonlySet<HookState>,
  isObsolete: boolean,
  isForced: boolean,
): BlockedJob['reason'] | null {
  if (states.has('hook-unfinished')) return 'hook-unfinished'
  if (isForced) return null
  if (states.has('hook-has-run')) return 'hook-has-run'
  return isObsolete ? 'hook-obsolete' : null
}

/** Returns the ids of the jobs that are pending now. */
export async function retryPlanned(
  runner: Runner,
  jobs: readonly PlannedJob[],
  params: Omit<RedriveParams, 'ids' | 'plans'>,
): Promise<readonly string[]> {
  const chosen = jobs.filter(isRetriable)
  if (chosen.length === 0) return []
  const plans = chosen.flatMap(({ row: { job_id: id, run, hook_id, hook_run }, steps, plan }) =>
    steps.length === 0 && hook_id === null
      ? []
      : {
          id,
          run,
          hook_id,
          hook_run,
          forget: plan?.forget,
          repeat: plan?.repeat,
          renews_keys: plan?.renewsKeys,
        },
  )
  const rows = await runner.run(redriveJobs, {
    ...params,
    ids: idsText(chosen.map(({ row }) => row.job_id)),
    plans: JSON.stringify(plans),
  })
  return rows.map(({ job_id }) => job_id)
}
