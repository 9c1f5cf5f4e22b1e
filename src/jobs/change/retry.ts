import { checkName } from '../../core/names.ts'
import { checkBoolean, checkOptions } from '../../core/options.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import { readDecision } from '../../journal/decisions.ts'
import { changeJobs, isIds, STEP_OPTIONS } from './bulk.ts'
import type { BulkContext, Change, ChangedStep, Ids, StepOptions } from './bulk.ts'
import { idsText } from './bulk-chunks.ts'
import { declaresExpiry } from '../define/computed-options.ts'
import type { JobFilter } from '../inspect/list/list-options.ts'
import { readDeclaration } from '../kinds/declared-kind.ts'
import { isRetriable, planJobs, retryPlanned } from './planned-retries.ts'
import type { BlockedJob, PlannedJob } from './planned-retries.ts'
import { supersededAfterRetry } from './retry-statements.ts'

/** Options for `mill.jobs.retry`. */
export interface RetryOptions extends StepOptions {
  /**
   * When the jobs are due. `'as-before'` undoes a cancellation: the job is due when it would have
   * been, or now if that time has passed. Dead jobs are due now in any case. Default: `'now'`.
   */
  due?: 'now' | 'as-before' | undefined
  /**
   * The name of the step from which to repeat a workflow. The records of this step and of all steps
   * that began after it are discarded. Those that had completed run again with new idempotency
   * keys. Jobs without this step do not change, and one with a stored carry needs `force`.
   * Default: completed steps are kept.
   */
  from?: string | undefined
  /**
   * Deletes the signals that discarded waits had read, so that those waits receive the next ones.
   * Set it if `from` repeats work that a person has approved, or the old approval applies to the
   * new result. Default: `false`.
   */
  discardSignals?: boolean | undefined
  /**
   * Also retries a workflow whose `whenDead` or `whenCancelled` job has run, or a child of such a
   * workflow. Steps that the hook has undone stay recorded, so repeat them with `from`. After a
   * completed hook, failed steps then get new idempotency keys too. With a filter, it also retries
   * failures that a workflow has caught, failed `atMostOnce` steps, and workflows whose key has a newer
   * input. With `from`, it also retries a job with a stored carry, which it keeps. Default: `false`.
   */
  force?: boolean | undefined
}

/** Identifies a workflow step by the names of its kind and of the step. */
export interface KindStep {
  readonly kind: string
  readonly step: string
}

/**
 * The result of `mill.jobs.retry`, including a dry run. Each array has up to 100 entries, and is
 * omitted if it is empty.
 */
export interface RetryResult extends ChangedStep {
  /** With `from`: the steps whose work is done again. */
  readonly repeated?: readonly KindStep[]
  /**
   * Steps that completed after a failure which the handler rethrew. The failed step runs again, but these are not
   * undone. Check that none of them is a compensation, such as a refund.
   */
  readonly afterFailure?: readonly KindStep[]
  /** Jobs whose retry is blocked by a hook, a workflow that has caught their failure, a failed `atMostOnce` step, a carry or a newer input. */
  readonly blocked?: readonly BlockedJob[]
  /** How many of the matched jobs are blocked, or have no step named `from`. */
  readonly skipped?: number
  /**
   * How many of the retried jobs are known not to run, because a newer input of their dedup key supersedes them. They count
   * as `applied`, and a worker cancels them. Jobs that have never run may also supersede each other later. Omitted if there are none.
   */
  readonly superseded?: number
}

const MAX_LISTED = 100
const MAX_NAMED = 30

/** Makes dead and cancelled jobs pending again, with no failures and the same id. How they ended stays in the journal. */
export function retry(
  which: Ids | JobFilter,
  options: RetryOptions,
  context: BulkContext,
): Promise<RetryResult> {
  checkOptions('retry()', options, [...STEP_OPTIONS, 'from', 'force', 'discardSignals', 'due'])
  const { due = 'now' } = options
  if (due !== 'now' && due !== 'as-before') {
    throw new InvalidOptionError(
      'due',
      due,
      "pass 'now' or 'as-before'. For another time, call reschedule() afterwards.",
    )
  }
  const force = checkBoolean('force', options.force)
  const discardSignals = checkBoolean('discardSignals', options.discardSignals)
  const decision = readDecision(options)
  const from = options.from === undefined ? undefined : checkName('step name', options.from)
  const isById = isIds(which) || which?.id !== undefined
  const planOptions = { from, force, isFiltered: !isIds(which), skipsOlder: !isById && !force }
  const summary = createSummary(planOptions, context)
  const kinds = new Set<string>()
  async function findSuperseded(jobs: readonly PlannedJob[]): Promise<ReadonlySet<string>> {
    const keyed = jobs.filter((job) => isRetriable(job) && job.row.has_key)
    if (isById || keyed.length === 0) return new Set()
    const ids = idsText(keyed.map(({ row }) => row.job_id))
    const rows = await context.runner().run(supersededAfterRetry, { ids })
    return new Set(rows.map(({ job_id }) => job_id))
  }
  const change: Change = {
    states: ['dead', 'cancelled'],
    async preview(ids, states) {
      const jobs = await planJobs(context.runner(), { ids, states }, planOptions)
      const superseded = await findSuperseded(jobs)
      for (const job of jobs) summary.add(job, superseded)
    },
    async apply(ids, states, skip) {
      const jobs = await planJobs(context.runner(), { ids, states }, planOptions)
      const params = {
        states,
        ...decision,
        is_forced: force,
        is_by_id: isById,
        discards_signals: discardSignals,
        keeps_time: due === 'as-before',
        keeps_refusal: false,
        hint_until: context.hintUntil(),
      }
      for (const { row } of jobs.filter(isRetriable)) {
        if (kinds.has(row.kind)) continue
        kinds.add(row.kind)
        await warnIfKindExpires(row.kind, context)
      }
      const superseded = await findSuperseded(jobs)
      const retried = await retryPlanned(context.runner(), jobs, params)
      const done = new Set(retried)
      for (const job of jobs) {
        if (!isRetriable(job)) skip(job.row.job_id)
        if (!isRetriable(job) || done.has(job.row.job_id)) summary.add(job, superseded)
      }
      return retried
    },
  }
  const isFirst = (options.cursor ?? null) === null
  return changeJobs(which, change, { options, context }).then((changed) =>
    summary.resultOf(changed, isFirst && changed.next === null),
  )
}

async function warnIfKindExpires(kind: string, { runner, warn }: BulkContext): Promise<void> {
  // A role that may retry jobs need not be allowed to read the kinds.
  const declaration = await readDeclaration(runner(), kind).catch(() => null)
  if (declaration === null || !declaresExpiry(declaration)) return
  warn(
    `expires of kind "${kind}" does not apply to a job that is retried manually: it runs however late. If you need the expiry, enqueue a new job.`,
    { code: 'options-not-applied', kind },
  )
}

interface Summary {
  add(job: PlannedJob, supersededIds: ReadonlySet<string>): void
  /** `isComplete`: the call has seen all jobs. If none of them has the step, this throws `InvalidOptionError`. */
  resultOf(changed: ChangedStep, isComplete: boolean): RetryResult
}

function createSummary(
  { from, skipsOlder }: { readonly from: string | undefined; readonly skipsOlder: boolean },
  { warn }: BulkContext,
): Summary {
  const repeated = new Map<string, KindStep>()
  const afterFailure = new Map<string, KindStep>()
  const otherNames = new Set<string>()
  const blocked: BlockedJob[] = []
  let [planned, skipped, superseded] = [0, 0, 0]
  return {
    add({ row: { job_id: id, kind, has_newer_job }, steps, plan, blockedBy }, supersededIds) {
      if (plan === null) {
        skipped += 1
        for (const { name } of steps) if (otherNames.size <= MAX_NAMED) otherNames.add(name)
        return
      }
      planned += 1
      if (blockedBy !== null) {
        skipped += 1
        if (blocked.length < MAX_LISTED) blocked.push({ id, ...blockedBy })
        return
      }
      if (supersededIds.has(id)) superseded += 1
      addSteps(repeated, kind, plan.repeat)
      addSteps(afterFailure, kind, plan.afterFailure)
      if (has_newer_job && skipsOlder) {
        const detail = `a bulk retry includes a workflow of kind "${kind}" whose key has a newer job, so it may overwrite or repeat that job's work.`
        warn(detail, { code: 'retry-of-older-workflow', kind, id })
      }
    },
    resultOf(changed, isComplete) {
      if (isComplete && skipped > 0 && planned === 0) throw unknownStepError(from, [...otherNames])
      return {
        ...changed,
        ...(repeated.size > 0 && { repeated: [...repeated.values()] }),
        ...(afterFailure.size > 0 && { afterFailure: [...afterFailure.values()] }),
        ...(blocked.length > 0 && { blocked }),
        ...(skipped > 0 && { skipped }),
        ...(superseded > 0 && { superseded }),
      }
    },
  }
}

function addSteps(steps: Map<string, KindStep>, kind: string, names: readonly string[]): void {
  for (const step of names)
    if (steps.size < MAX_LISTED) steps.set(`${kind}\0${step}`, { kind, step })
}

function unknownStepError(from: string | undefined, names: readonly string[]): InvalidOptionError {
  const listed = names.slice(0, MAX_NAMED).map(describeValue).join(', ')
  const known =
    names.length === 0
      ? 'No steps are recorded.'
      : `The steps are ${listed}${names.length > MAX_NAMED ? ' and more' : ''}.`
  return new InvalidOptionError(
    'from',
    from,
    `no job has a step of this name, so nothing was retried. ${known}`,
  )
}
