import type { Runner } from '../../database/connections/executor.ts'
import { DatabaseError } from '../../errors.ts'
import type { EnqueueResult } from '../job.ts'
import type { KeyLook, MergeRow } from './dedup-statements.ts'
import { lookAtKeys, lookBesideWorkflows, mergeIntoKeys } from './dedup-statements.ts'
import { lockLiveKeys } from './key-order.ts'
import { throttleAsk } from './key-statements.ts'
import { existingResult, insertedResult, keyedRows } from './keyed-job.ts'
import type { KeyedJob } from './keyed-job.ts'
import { decideMerge, mergeRow } from './merge-decision.ts'
import type { MergeContext } from './merge-decision.ts'
import { placeBesideWorkflows, placeIndependent, placeKeyed } from './place-statements.ts'
import { announceRerun } from './rerun-statements.ts'
import type { Warn } from '../../core/warn.ts'

/**
 * Enqueues jobs that have a dedup key. The first job of a key is inserted under a unique index. A
 * later one reads the job that is there, decides in JavaScript whether to merge, and writes only if
 * that job has not changed in between; else it starts again. So no input gets lost, and none is
 * merged into a run that has already begun.
 */
export interface KeyedContext extends MergeContext {
  readonly hintUntil: () => string
  readonly warn: Warn
  /** The time of the call. A retry passes the same time again. */
  readonly askedAt: string
  /** An earlier try may have committed. Then there is a job with this id and the time `askedAt`. */
  readonly isUncertain: boolean
  /** The jobs were not inserted, because their keys are taken; live keys are locked already. */
  readonly isMet?: boolean | undefined
}

// Each further attempt means that another call or a worker has changed a job of the key.
const MAX_ATTEMPTS = 100

/** The results of new jobs, by their ids. */
export type Results = ReadonlyMap<string, EnqueueResult>

/** Enqueues jobs with different keys and ids. They must be sorted by key, or two calls could deadlock. */
export async function enqueueKeyed(
  jobs: readonly KeyedJob[],
  runner: Runner,
  context: KeyedContext,
): Promise<Results> {
  const { isMet = false } = context
  if (!isMet) await lockLiveKeys(runner, jobs)
  const results = new Map<string, EnqueueResult>()
  let left = jobs
  // With scope `live` there is mostly a job already, so the first attempt does not try to insert.
  let mayInsert = !isMet && !jobs.every(({ keyed }) => keyed.mode.type === 'live')
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
    for (const result of await enqueueOnce(left, runner, { ...context, mayInsert })) {
      results.set(result.asked, result)
    }
    left = left.filter(({ id }) => !results.has(id))
    if (left.length === 0) return results
    mayInsert = true
  }
  throw new DatabaseError(
    `jobs of kind "${left[0]?.kind}" with this key changed ${MAX_ATTEMPTS} times during one enqueue. Try again.`,
    { sqlstate: null, statement: mergeIntoKeys.name, retryable: true, outcomeUnknown: false },
  )
}

export async function enqueueOneKeyed(
  job: KeyedJob,
  runner: Runner,
  context: KeyedContext,
): Promise<EnqueueResult> {
  const [result] = (await enqueueKeyed([job], runner, context)).values()
  if (result === undefined) throw new Error(`no result for the new job ${job.id}`)
  return result
}

/** Inserts the jobs whose keys are free. Returns the ids of these. */
export async function insertKeyed(
  jobs: readonly KeyedJob[],
  runner: Runner,
  context: Pick<KeyedContext, 'hintUntil' | 'askedAt'>,
): Promise<ReadonlySet<string>> {
  const rows = await runner.run(placeKeyed, { asks: keyedRows(jobs), ...timing(context) })
  return new Set(rows.map(({ id }) => id))
}

interface Attempt extends KeyedContext {
  readonly mayInsert: boolean
}

/** One attempt. If a job has no result, the job that it met has changed meanwhile, and the caller tries again. */
async function enqueueOnce(
  jobs: readonly KeyedJob[],
  runner: Runner,
  attempt: Attempt,
): Promise<readonly EnqueueResult[]> {
  const results: EnqueueResult[] = []
  for (const job of jobs.filter(isThrottled)) {
    const result = await enqueueThrottled(job, runner, attempt)
    if (result !== null) results.push(result)
  }
  const others = jobs.filter((job) => !isThrottled(job))
  if (others.length === 0) return results
  const inserted = attempt.mayInsert ? await insertKeyed(others, runner, attempt) : NONE
  const met = others.filter(({ id }) => !inserted.has(id))
  results.push(...others.filter(({ id }) => inserted.has(id)).map(insertedResult))
  return met.length === 0 ? results : [...results, ...(await meetExisting(met, runner, attempt))]
}

const NONE: ReadonlySet<string> = new Set()

function isThrottled({ keyed: { mode } }: KeyedJob): boolean {
  return mode.type === 'throttle'
}

/**
 * Creates the job if the key has no window, else returns the job that the window belongs to. The
 * window is a row of its own, because it must outlive its job. Null: another call has just taken
 * the window, and the statement did not see it.
 */
async function enqueueThrottled(
  job: KeyedJob,
  runner: Runner,
  { hintUntil, askedAt, isUncertain }: KeyedContext,
): Promise<EnqueueResult | null> {
  const { mode } = job.keyed
  const [row] = await runner.run(throttleAsk, {
    asks: keyedRows([job]),
    window_ms: mode.type === 'throttle' ? mode.windowMs : 0,
    asked_at: askedAt,
    hint_until: hintUntil(),
  })
  const id = row?.job_id ?? null
  if (row === undefined || id === null) return null
  const isOwn = row.is_new || (isUncertain && row.created_at === Date.parse(askedAt))
  return isOwn ? insertedResult(job) : existingResult(job, id, 'kept')
}

/** For jobs whose keys are taken: reads the jobs that are there, and decides what to do about each. */
async function meetExisting(
  jobs: readonly KeyedJob[],
  runner: Runner,
  context: KeyedContext,
): Promise<readonly EnqueueResult[]> {
  const keys = jobs.map(({ id, kind, keyed }) => ({ id, kind, dedup_key: keyed.key }))
  const asks = JSON.stringify(keys)
  const found = await runner.run(lookAtKeys, { asks })
  const mayMeetWorkflow = found.some(({ run }) => run !== null && run > 0)
  const looks = mayMeetWorkflow ? await runner.run(lookBesideWorkflows, { asks }) : found
  const place = mayMeetWorkflow ? placeBesideWorkflows : placeKeyed
  const lookOf = new Map(looks.map((look) => [look.asked, look]))
  const results: EnqueueResult[] = []
  const independent: KeyedJob[] = []
  const merges: MergeRow[] = []
  for (const job of jobs) {
    const look = lookOf.get(job.id)
    if (look === undefined) continue
    const known = earlierResult(job, look, context) ?? runningResult(job, look)
    if (known !== null) results.push(known)
    else if (hasWaitingJob(look)) {
      const decision = await decideMerge(job, look, context)
      if (decision.type === 'independent') independent.push(job)
      else merges.push(mergeRow(job, look, decision))
    } else if (look.running !== null && (isRerun(job) || mayMeetWorkflow)) {
      results.push(...(await insertBesideRunning(job, runner, { ...context, place })))
    }
  }
  if (independent.length > 0) {
    await runner.run(placeIndependent, { asks: keyedRows(independent), ...timing(context) })
    results.push(...independent.map(insertedResult))
  }
  return [...results, ...(await writeMerges(merges, runner, context))]
}

async function writeMerges(
  merges: readonly MergeRow[],
  runner: Runner,
  context: KeyedContext,
): Promise<readonly EnqueueResult[]> {
  if (merges.length === 0) return []
  const params = { merges: JSON.stringify(merges), ...timing(context) }
  const changed = await runner.run(mergeIntoKeys, params)
  for (const { kind, job_id: id, is_early } of changed) {
    if (!is_early) continue
    context.warn(
      `at has no effect on a job of kind "${kind}": the waiting job of its key keeps its earlier time. To postpone it, use dedup.debounce or jobs.reschedule().`,
      { id },
    )
  }
  return changed.map(({ asked, job_id: id, decision }) => ({
    id,
    outcome: OUTCOMES[decision],
    asked,
  }))
}

async function insertBesideRunning(
  job: KeyedJob,
  runner: Runner,
  context: KeyedContext & { readonly place: typeof placeKeyed },
): Promise<readonly EnqueueResult[]> {
  const rows = await runner.run(context.place, {
    asks: keyedRows([job], isRerun(job)),
    ...timing(context),
  })
  if (rows.length === 0) return []
  if (!isRerun(job)) return [insertedResult(job)]
  await runner.run(announceRerun, { hint_until: context.hintUntil() })
  if (job.stamp.at !== null || (job.stamp.delayMs ?? 0) > 0) {
    context.warn(
      `delay and at have no effect on a rerun of kind "${job.kind}": it is due when the current run ends.`,
      { id: job.id },
    )
  }
  return [insertedResult(job)]
}

const OUTCOMES: Readonly<Record<MergeRow['decision'], EnqueueResult['outcome']>> = {
  keep: 'kept',
  replace: 'replaced',
  merge: 'merged',
}

/** If the id was enqueued before: `kept`, or what an earlier try of this very call did. */
function earlierResult(
  job: KeyedJob,
  look: KeyLook,
  { isUncertain, askedAt }: KeyedContext,
): EnqueueResult | null {
  const isOwn = (at: number | null): boolean => isUncertain && at === Date.parse(askedAt)
  if (look.repeated !== null) {
    return isOwn(look.repeated_at) ? insertedResult(job) : existingResult(job, job.id, 'kept')
  }
  if (look.merged_into === null) return null
  const { merged_as: decision } = look
  const isNew = isOwn(look.merged_at) && (decision === 'replace' || decision === 'merge')
  return existingResult(job, look.merged_into, isNew ? OUTCOMES[decision] : 'kept')
}

/** With scope `live` a running job is enough, unless the kind wants a rerun. */
function runningResult(job: KeyedJob, { running }: KeyLook): EnqueueResult | null {
  const { mode } = job.keyed
  const isEnough = mode.type === 'live' && !mode.rerun && running !== null
  return isEnough ? existingResult(job, running, 'kept') : null
}

function isRerun({ keyed: { mode } }: KeyedJob): boolean {
  return mode.type === 'live' && mode.rerun
}

type WaitingLook = KeyLook & {
  readonly job_id: string
  readonly row_place: string
  readonly row_version: string
}

function hasWaitingJob(look: KeyLook): look is WaitingLook {
  return look.job_id !== null && look.row_place !== null && look.row_version !== null
}

function timing({ hintUntil, askedAt }: Pick<KeyedContext, 'hintUntil' | 'askedAt'>): {
  hint_until: string
  asked_at: string
} {
  return { hint_until: hintUntil(), asked_at: askedAt }
}
