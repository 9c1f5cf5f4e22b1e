import type { Runner } from '../../database/connections/executor.ts'
import { documentOf, errorOf } from '../inspect/records.ts'
import { planRetry, repeatsStepInDoubt } from '../workflow/retry-plan.ts'
import type { HookState, RetryPlan, StepFacts } from '../workflow/retry-plan.ts'
import { CHUNK_SIZE, idsText } from './bulk-chunks.ts'
import { retryJobs, retriableJobs } from './retry-statements.ts'
import type { Caller, EndedAncestor, EndedRow, RetryParams } from './retry-statements.ts'

/** A job that `retry` has skipped because its failure may have been compensated, or the retry may repeat or skip work. */
export interface BlockedJob {
  readonly id: string
  /**
   * Why it was skipped:
   *
   * - `hook-unfinished`: its hook, or the hook of a child, has not ended. Retry after it has.
   * - `hook-has-run`: it is a workflow or has one as a child, and the hook may have undone its
   *   steps. Also the reason of a job with `isCaught` or `isInDoubt`. Requires `force`.
   * - `hook-obsolete`: it is itself a hook and its job was retried, or it is a child of a deleted
   *   workflow that had a hook. Requires `force`.
   * - `keeps-carry`: `from` would repeat steps, but the job keeps its stored carry, with which its
   *   handler may skip them. Requires `force`.
   * - `older-input`: it is a workflow or the child of one, and a newer job has the workflow's dedup key. It
   *   could overwrite that job's work. Requires `force`, or a retry by id.
   */
  readonly reason: NonNullable<HookState> | 'hook-obsolete' | 'keeps-carry' | 'older-input'
  /**
   * Set if it is a child job, and the reason applies to a workflow that called it, directly or
   * through other children. This is the id of that workflow.
   */
  readonly workflow?: string
  /**
   * Set if no hook is involved: `workflow` has caught the failure of its call or is about to
   * receive it, or has continued without the result. Without `workflow`, the retry would repeat
   * a failure that this job or a descendant has caught. Only a retry by filter skips such a job.
   */
  readonly isCaught?: true
  /**
   * Set if no hook is involved: the retry would repeat a failed `atMostOnce` step of this job or a
   * descendant, which may have taken effect. Only a retry by filter skips such a job.
   */
  readonly isInDoubt?: true
}

export interface PlannedJob {
  readonly row: EndedRow
  readonly steps: readonly StepFacts[]
  /** Null: it has no step named `from`. */
  readonly plan: RetryPlan | null
  readonly blockedBy: Omit<BlockedJob, 'id'> | null
  /** The plan holds only until this parent runs again. */
  readonly waitingParent?: Caller | undefined
}

interface PlanOptions {
  readonly from?: string | undefined
  readonly force?: boolean
  /** A filter has selected the jobs. */
  readonly isFiltered?: boolean
  /** Workflows whose key has a newer input are skipped, with their descendants. */
  readonly skipsOlder?: boolean
}

export function isRetriable({ plan, blockedBy }: PlannedJob): boolean {
  return plan !== null && blockedBy === null
}

/** Reads the dead and cancelled jobs among the ids, and decides what a retry does to each. */
export async function planJobs(
  runner: Runner,
  which: { readonly ids: string; readonly states: string },
  { from, force = false, isFiltered = false, skipsOlder = false }: PlanOptions = {},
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
    const maySkipSteps = row.has_carry && !force && plan !== null && plan.repeat.length > 0
    const reason =
      blockReasonOf(states, row.is_obsolete, force) ?? (maySkipSteps ? 'keeps-carry' : null)
    const older = skipsOlder ? blockOfOlderInput(row) : null
    return { row, steps, plan, blockedBy: reason === null ? older : { reason } }
  })
  const allowed = jobs.filter((job) => isRetriable(job) && !blockOfAncestors(job.row, force))
  const checked = isFiltered && !force ? await withHazardsChecked(runner, allowed) : allowed
  const checkedById = new Map(checked.map((job) => [job.row.job_id, job]))
  const obsolete = new Set(checked.filter(isRetriable).map(({ row }) => row.hook_id))
  return jobs
    .map((job) => checkedById.get(job.row.job_id) ?? job)
    .map((job) => ({
      ...job,
      blockedBy: obsolete.has(job.row.job_id)
        ? { reason: 'hook-obsolete' }
        : (job.blockedBy ?? blockOfAncestors(job.row, force, obsolete)),
    }))
}

/** Work that a retry by filter must not repeat. */
interface Hazard {
  readonly blockedBy: PlannedJob['blockedBy']
  readonly isRepeated: (steps: readonly StepFacts[], plan: RetryPlan) => boolean
}

const HAZARDS: readonly Hazard[] = [
  { blockedBy: { reason: 'hook-has-run', isInDoubt: true }, isRepeated: repeatsStepInDoubt },
  {
    blockedBy: { reason: 'hook-has-run', isCaught: true },
    isRepeated: (_steps, plan) => plan.repeatsCaught,
  },
]

/** Blocks the jobs that only a retry by id or with `force` repeats. */
async function withHazardsChecked(
  runner: Runner,
  jobs: readonly PlannedJob[],
): Promise<readonly PlannedJob[]> {
  const blocked: PlannedJob[] = []
  let rest = jobs
  for (const hazard of HAZARDS) {
    const found = await findRepeating(runner, rest, hazard)
    for (const job of found) blocked.push({ ...job, blockedBy: hazard.blockedBy })
    rest = rest.filter((job) => !found.has(job))
  }
  return [...blocked, ...withCallersChecked(rest)]
}

/** Finds the workflows whose retry repeats such work, also in the children that it retries in turn. */
async function findRepeating(
  runner: Runner,
  jobs: readonly PlannedJob[],
  hazard: Hazard,
): Promise<ReadonlySet<PlannedJob>> {
  const found = new Set(
    jobs.filter(({ steps, plan }) => plan !== null && hazard.isRepeated(steps, plan)),
  )
  const parents = new Map<string, PlannedJob>()
  for (const job of jobs.filter((each) => !found.has(each))) {
    const forgotten = new Set(job.plan?.forget)
    const calls = job.steps.filter(({ name }) => forgotten.has(name))
    for (const child of calls.flatMap((call) => call.children_to_check ?? call.child ?? []))
      parents.set(child, job)
  }
  const ids = [...parents.keys()]
  for (let done = 0; done < ids.length; done += CHUNK_SIZE) {
    const children = await planJobs(runner, {
      ids: idsText(ids.slice(done, done + CHUNK_SIZE)),
      states: '{dead,cancelled}',
    })
    for (const { row } of await findRepeating(runner, children, hazard)) {
      const parent = parents.get(row.job_id)
      if (parent !== undefined) found.add(parent)
    }
  }
  return found
}

/** Blocks the jobs for whose failure a workflow may compensate in a `catch`, such as with a refund. */
function withCallersChecked(jobs: readonly PlannedJob[]): readonly PlannedJob[] {
  const repeatedCalls = new Map(
    jobs.map(({ row, plan }) => [row.job_id, new Set<string | null>(plan?.forget)]),
  )
  function blocks({ id, child_id, name, is_caught, is_waiting, run }: Caller): boolean {
    // A pending workflow never sees the failure if its own child is retried now. A running one may have read it.
    if (is_waiting) return run === null || !repeatedCalls.has(child_id)
    // A workflow that is retried too, and repeats the call, needs its child again.
    return is_caught && repeatedCalls.get(id)?.has(name) !== true
  }
  return jobs.map((job) => {
    const callers = documentOf<readonly Caller[]>(job.row.callers ?? '[]')
    const workflow = callers.find(blocks)?.id
    return workflow === undefined
      ? { ...job, waitingParent: callers.find(({ is_waiting }) => is_waiting) }
      : { ...job, blockedBy: { reason: 'hook-has-run', workflow, isCaught: true } }
  })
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

function blockOfOlderInput({ is_older_workflow, ancestors }: EndedRow): PlannedJob['blockedBy'] {
  if (is_older_workflow) return { reason: 'older-input' }
  const older = documentOf<readonly EndedAncestor[]>(ancestors ?? '[]').find(
    (each) => each.is_older_workflow,
  )
  return older === undefined ? null : { reason: 'older-input', workflow: older.id }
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
  { is_by_id, ...params }: Omit<RetryParams, 'ids' | 'plans'> & { readonly is_by_id?: boolean },
): Promise<readonly string[]> {
  const chosen = jobs.filter(isRetriable)
  if (chosen.length === 0) return []
  const plans = chosen.flatMap(
    ({ row: { job_id: id, run, hook_id, hook_run, has_key }, steps, plan, waitingParent }) =>
      steps.length === 0 && hook_id === null && !has_key && waitingParent === undefined
        ? []
        : {
            id,
            run,
            hook_id,
            hook_run,
            parent_id: waitingParent?.id,
            parent_run: waitingParent?.run,
            is_by_id,
            forget: plan?.forget,
            discard: plan?.discard,
            repeat: plan?.repeat,
            renews_keys: plan?.renewsKeys,
          },
  )
  const rows = await runner.run(retryJobs, {
    ...params,
    ids: idsText(chosen.map(({ row }) => row.job_id)),
    plans: JSON.stringify(plans),
  })
  return rows.map(({ job_id }) => job_id)
}
