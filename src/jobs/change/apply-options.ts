import { APPLIED_NOTE } from '../../core/contracts/stored-markers.ts'
import type { OutboxDefinition } from '../../core/contracts/message-producer.ts'
import { checkName } from '../../core/names.ts'
import { checkBoolean, checkOptions } from '../../core/options.ts'
import { describeQueue, queueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError, UnknownKindError } from '../../errors.ts'
import { readDecision } from '../../journal/decisions.ts'
import { definitionOf } from '../define/definition.ts'
import type { Definition } from '../define/definition.ts'
import type { JobKind } from '../define/kind.ts'
import { decodePolicy } from '../define/policy.ts'
import type { KnownDefaults } from '../define/queue-defaults.ts'
import { filterParams } from '../inspect/list/filter.ts'
import type { JobFilter } from '../inspect/list/list-options.ts'
import { constantDefinition, readDeclaration } from '../kinds/declared-kind.ts'
import { addToReport, createReviewer, emptyReport, MAX_ERRORS } from './apply-options-review.ts'
import type { Review, Reviewer } from './apply-options-review.ts'
import {
  applyToSchedules,
  checkScheduleCall,
  warnAboutSchedules,
} from './apply-options-schedules.ts'
import type { AppliedSchedules } from './apply-options-schedules.ts'
import { readJobOptions, writeJobOptions } from './apply-options-statements.ts'
import type { JobOptionsRow, OptionsUpdate } from './apply-options-statements.ts'
import { idsOf, idsText } from './bulk-chunks.ts'
import { changeJobs, STEP_OPTIONS } from './bulk.ts'
import type { BulkContext, Change, ChangedStep, StepOptions } from './bulk.ts'
import { isApplied } from './options-plan.ts'
import type { OptionsPlan } from './options-plan.ts'

/** Options for `mill.jobs.applyOptions`. */
export interface ApplyOptions extends StepOptions {
  /** Also replaces the limits of at-most-once jobs, and moves `attempted` ones. Both can then run twice. Default: `false`. */
  force?: boolean | undefined
  /**
   * Also updates the kind's schedules, so that their future jobs get the options. The filter may then have only `queue`,
   * `group` and `schedule`, and `limit`, `within` and `cursor` are rejected. Default: `false`.
   */
  schedules?: boolean | undefined
}

/** The result of `mill.jobs.applyOptions`. A dry run returns the same counts, except for `applied`. */
export interface ApplyResult extends ChangedStep {
  /** The number of jobs that were changed, or that a dry run would change. */
  readonly outdated: number
  /** For each option that differed, the number of those jobs: `{ queue: 3, timeout: 1 }`. */
  readonly changes: Readonly<Record<string, number>>
  /** Of those jobs, the pending ones that have already reached their new failure limit. Each gets one more run. */
  readonly atFailureLimit: number
  /**
   * Jobs that were skipped because they wait to repeat a run, and would start in a new queue although their
   * kind is at most once. Cancel them, or pass `force`.
   */
  readonly attempted: number
  /** Jobs that were skipped because they are running. They may return with their old options, so call again. */
  readonly running: number
  /** Jobs that were skipped because they would leave a paused queue or group. Resume it, or pause the new one. */
  readonly paused: number
  /** Jobs that were skipped because their options could not be computed from their input. */
  readonly unreadable: number
  /** The first ten unreadable jobs, each with the message of its error. */
  readonly errors: readonly { readonly id: string; readonly message: string }[]
  /** Jobs that stay at most once although the kind is not. See `force`. */
  readonly keptAtMostOnce: number
  /** Jobs that still differ from the kind in an option that their call passed. */
  readonly keptChosen: number
  /** Only with `schedules: true`. The other fields count only jobs. */
  readonly schedules?: AppliedSchedules
}

export interface ApplyContext extends BulkContext {
  readonly queueSettings: KnownDefaults & {
    isPaused(queue: StoredQueue): boolean
    readChange(runner: Runner): Promise<void>
  }
  /** For an outbox, the kind of its messages. Other values are returned as they are. */
  readonly unwrapOutbox: (kind: JobKind | OutboxDefinition) => object
}

const OPTIONS = [...STEP_OPTIONS, 'force', 'schedules']

/** Gives existing jobs the queue, group, cost, retry policy, timeout and hooks that their kind declares. */
export async function applyOptions(
  kind: JobKind | OutboxDefinition | string,
  filter: JobFilter,
  { options, context }: { readonly options: ApplyOptions; readonly context: ApplyContext },
): Promise<ApplyResult> {
  checkOptions('applyOptions()', options, OPTIONS)
  checkFilter(filter)
  const isForced = checkBoolean('force', options.force)
  const hasSchedules = checkBoolean('schedules', options.schedules)
  if (hasSchedules) checkScheduleCall(filter, options)
  const decision = readDecision(options)
  const definition = await resolveKind(kind, context)
  await context.queueSettings.readChange(context.runner())
  const reviewer = createReviewer(definition, isForced, context.queueSettings)
  const call = { kind: definition.name, filter, options, reviewer, context }
  // Schedules come first, so that a job that one of them creates meanwhile is updated too.
  const schedules = hasSchedules ? await applyToSchedules(call) : undefined
  const review = createJobReviewer(reviewer, isForced, context)
  const report = { ...emptyReport<{ id: string }>(), atFailureLimit: 0, attempted: 0, running: 0 }
  const repeats = new Set<string>()

  function add(job: ReviewedJob): void {
    addToReport(report, job, { id: job.id })
    if (job.status === 'running' || job.status === 'attempted') report[job.status] += 1
    if (job.status === 'outdated' && isAtFailureLimit(job, job.plan)) report.atFailureLimit += 1
    if ('plan' in job && runsTwice(job, job.plan)) repeats.add(job.id)
  }

  const change: Change = {
    // Running jobs are included, so that one that is claimed meanwhile is read again and reported.
    states:
      filter.state === undefined
        ? ['pending', 'running']
        : ['pending', 'running', 'dead', 'cancelled'],
    async preview(ids, states) {
      for (const job of await review(ids, states)) add(job)
    },
    async apply(ids, states, skip) {
      const jobs = await review(ids, states)
      const written = await write(jobs, decision, context)
      for (const job of jobs) {
        if (job.status !== 'outdated') skip(job.id)
        if (job.status !== 'outdated' || written.has(job.id)) add(job)
      }
      return [...written]
    },
  }
  const step = await changeJobs({ ...filter, kind: definition.name }, change, { options, context })
  if (repeats.size > 0) {
    const ids = [...repeats].slice(0, MAX_ERRORS).join(', ')
    context.warn(
      `kind "${definition.name}" is at most once, but ${repeats.size} of its jobs already had a run and can run again, such as ${ids}. Cancel those whose run had its effect.`,
      { code: 'options-not-applied', kind: definition.name },
    )
  }
  if (schedules !== undefined) return { ...step, ...report, schedules }
  if (typeof options.cursor !== 'string') await warnAboutSchedules(call)
  return { ...step, ...report }
}

function isAtFailureLimit(job: ReviewedJob, plan: OptionsPlan): boolean {
  const { failures } = decodePolicy(plan.options)
  return (job.state === 'pending' && job.failures >= failures) || runsTwice(job, plan)
}

function runsTwice(job: Pick<JobOptionsRow, 'is_repeat'>, plan: OptionsPlan): boolean {
  return job.is_repeat && plan.becomesAtMostOnce
}

function checkFilter(filter: JobFilter): void {
  const misplaced = Object.keys(filter ?? {}).find((name) => OPTIONS.includes(name))
  if (misplaced !== undefined) {
    const rule = `${misplaced} belongs in the third argument: applyOptions(kind, {}, { ${misplaced} }).`
    throw new InvalidOptionError('filter', filter, rule)
  }
  filterParams(filter)
  if (filter.kind !== undefined)
    throw new InvalidOptionError(
      'kind',
      filter.kind,
      'the first argument selects the kind. Remove it from the filter.',
    )
}

async function resolveKind(
  kind: JobKind | OutboxDefinition | string,
  { runner, unwrapOutbox }: ApplyContext,
): Promise<Definition> {
  if (typeof kind === 'string') return readPublished(checkName('kind', kind), runner())
  const definition = definitionOf(unwrapOutbox(kind))
  // A kind from `kinds.declared` has no more code than its name.
  return definition.checkCall === undefined ? definition : readPublished(kind.name, runner())
}

async function readPublished(kind: string, runner: Runner): Promise<Definition> {
  const declaration = await readDeclaration(runner, kind)
  if (declaration === null)
    throw new UnknownKindError(
      kind,
      `has not been published by any worker. Check the name, start a worker, or ${PASS_DEFINITION}`,
    )
  const computed = declaration.computed.filter(isApplied)
  if (computed.length > 0) {
    const rule = `it computes ${computed.join(' and ')} from the input, which needs its code. Instead of only the name, ${PASS_DEFINITION}`
    throw new InvalidOptionError('kind', kind, rule)
  }
  return constantDefinition(kind, declaration)
}

const PASS_DEFINITION =
  'pass what defineJob() or defineOutbox() returned (on the command line: --module <file>).'

type ReviewedJob = Omit<JobOptionsRow, 'payload'> & Review

function createJobReviewer(
  { review, refresh, needsInput, pageSize }: Reviewer,
  isForced: boolean,
  { runner }: ApplyContext,
): (ids: string, states: string) => Promise<readonly ReviewedJob[]> {
  async function reviewJob({ payload, ...row }: JobOptionsRow): Promise<ReviewedJob> {
    const job = { ...row, ...(await review({ ...row, payload })) }
    if (job.status === 'unreadable' || job.status === 'current') return job
    const { plan } = job
    if (job.state === 'running') return { ...job, status: 'running' }
    // A move would cause the second run. In the same queue that run comes anyway, and the new limit prevents a third.
    if (!isForced && runsTwice(job, plan) && queueOf(plan.queue) !== queueOf(job.queue))
      return { ...job, status: 'attempted' }
    return job
  }

  return async (chunk, states) => {
    await refresh()
    const all = idsOf(chunk)
    const jobs: ReviewedJob[] = []
    for (let start = 0; start < all.length; start += pageSize) {
      const ids = idsText(all.slice(start, start + pageSize))
      const rows = await runner().run(readJobOptions, { ids, states, with_input: needsInput })
      for (const row of rows) jobs.push(await reviewJob(row))
    }
    return jobs
  }
}

/** Returns the ids of the jobs that were changed. The other outdated ones have changed meanwhile, or are locked. */
async function write(
  jobs: readonly ReviewedJob[],
  decision: ReturnType<typeof readDecision>,
  { runner, hintUntil }: ApplyContext,
): Promise<ReadonlySet<string>> {
  const updates = new Map<string, OptionsUpdate>()
  for (const job of jobs) {
    if (job.status !== 'outdated') continue
    const { queue, options, changes } = job.plan
    const move =
      queue === job.queue
        ? ''
        : `; moved from ${describeQueue(job.queue)} to ${describeQueue(queue)}`
    const note = `${APPLIED_NOTE} ${changes.join(', ')}${move}`
    updates.set(job.id, { row_version: job.row_version, queue, options, note })
  }
  if (updates.size === 0) return new Set()
  const rows = await runner().run(writeJobOptions, {
    updates: JSON.stringify(Object.fromEntries(updates)),
    ...decision,
    hint_until: hintUntil(),
  })
  return new Set(rows.map(({ job_id }) => job_id))
}
