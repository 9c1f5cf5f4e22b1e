import ms from 'ms'
import type { Clock } from '../../../core/time/clock.ts'
import { countText } from '../../../core/format/quantities.ts'
import { isId } from '../../../core/id.ts'
import { dateFrom, instantText } from '../../../core/time/instant-text.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { UnknownJobError } from '../../../errors.ts'
import { blockedText, readBlockedMessages } from './blocked-messages.ts'
import type { BlockedMessages } from './blocked-messages.ts'
import { AHEAD_LIMIT, explainJob } from './explain-statements.ts'
import type { ExplainRow } from './explain-statements.ts'
import { WORKER_ALIVE_TTL_MS } from '../known-workers.ts'
import { outagesOfHolds } from '../outage-statements.ts'
import type { Count } from '../../stats/stats.ts'
import type { JobState } from '../../job.ts'
import { describeQueue, joinQueue, queueFields, queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { usedSlotsText } from '../../../core/format/limit-text.ts'
import { limitReasons, limitSubject, limitWaitText } from './limit-reasons.ts'
import type { OutageRow } from '../outage-statements.ts'
import type { LimitReason, ReachedLimit } from './limit-reasons.ts'
import { STEP_LABELS } from '../../../core/format/step-labels.ts'
import { dateOrNull, documentOf } from '../records.ts'
import type { JobStep } from '../history/steps.ts'

/**
 * One reason why a pending job is not running, based on the conditions that workers use to claim
 * jobs. Workers report once a minute, so a killed worker is still counted for up to two minutes. A
 * program that calls `mill.claim` is counted only while it holds a job.
 */
export type ExplainReason =
  | {
      readonly code: 'not-due'
      readonly dueAt: Date
      readonly because: 'scheduled' | 'retrying' | 'paused'
      /**
       * With `retrying`: the error of its last run, at most 500 characters. With `limit.isOutage`: the
       * provider's error, if a job of the same kind got it.
       */
      readonly error?: string
      /** With `paused`: what a workflow waits for. */
      readonly suspended?: SuspendedReason
      /**
       * With `paused`: set if the job is waiting for a rate limit or a hold. `dueAt` is then the
       * earliest next start in its queue or group.
       */
      readonly limit?: ReachedLimit
    }
  | {
      readonly code: 'queue-paused'
      readonly queue: string
      /** Set if only this group of the queue is paused. */
      readonly group?: string
      readonly since: Date
    }
  | {
      /**
       * No worker claims this kind from this queue. `lastSeenAt` is when such a worker last
       * reported, if that was within a day.
       */
      readonly code: 'no-worker'
      readonly queue: string
      readonly kind: string
      readonly lastSeenAt: Date | null
      /** The queue of the kind, if it is another one and the job's call chose none. `jobs.applyOptions` moves jobs there. */
      readonly declaredQueue?: string
    }
  | {
      /**
       * The workers are at their limit for this kind. The numbers are summed over those workers.
       */
      readonly code: 'kind-at-cap'
      readonly kind: string
      readonly running: number
      readonly cap: number
    }
  | {
      readonly code: 'queue-at-cap' | 'worker-full'
      readonly running: number
      readonly cap: number
      /** With `queue-at-cap`: set if the limit applies across all workers, not to each worker. */
      readonly limit?: ReachedLimit
    }
  | {
      /**
       * Other due jobs of its queue or group come first, by priority or time, and will fill all
       * free slots.
       */
      readonly code: 'behind'
      readonly ahead: Count
    }
  | {
      /** It waits until another job of its key has ended: a job with its dedup key, or an earlier message of an outbox. */
      readonly code: 'key-held'
      readonly dedupKey: string
      readonly by: string
    }
  | {
      /** An earlier message of its key is dead and halts the key (`onDead: 'halt'`). */
      readonly code: 'key-halted'
      readonly dedupKey: string
      readonly by: string
    }
  | {
      /** Its last run was refused, so it waits for corrected code. */
      readonly code: 'refused'
      /** The code of the mistake. */
      readonly mistake: string
      /** The message of the error, which names the cure. */
      readonly error: string
      /** Whether a deploy continues the job. Otherwise only `jobs.reschedule` does. */
      readonly isRepeatable: boolean
    }
  | { readonly code: 'expired'; readonly expiresAt: Date }

/** The result of `mill.jobs.explain`: why a job is not running. */
export interface ExplainReport {
  readonly id: string
  readonly state: JobState
  /** The explanation in a sentence. */
  readonly summary: string
  /**
   * The reasons, in the order in which to fix them. Empty when a worker may take the job now, and
   * for a job that is not pending.
   */
  readonly reasons: readonly ExplainReason[]
  /** Set for a dead outbox message that halts its key (`onDead: 'halt'`). */
  readonly blocks?: BlockedMessages
  /** The steps that a running workflow is executing, oldest first, at most 100. A step appears within about two seconds. */
  readonly runningSteps?: readonly RunningStep[]
  readonly at: Date
}

/** An attempt of a workflow step that has not ended. */
export interface RunningStep {
  readonly name: string
  /** The number of the attempt, from 1. */
  readonly attempt: number
  readonly startedAt: Date
}

export async function explain(id: string, runner: Runner, clock: Clock): Promise<ExplainReport> {
  if (!isId(id)) throw new UnknownJobError(id)
  const now = clock.now()
  const alive_after = instantText(now - WORKER_ALIVE_TTL_MS)
  const [row] = await runner.run(explainJob, { id, alive_after, now: instantText(now) })
  if (row === undefined) throw new UnknownJobError(id)
  const reasons =
    row.state === 'pending' ? reasonsOf(row, now, await readOutages(row, runner, now)) : []
  const blocks = row.state === 'dead' ? await readBlockedMessages(id, runner) : undefined
  const summary = summaryOf(row, reasons) + (blocks ? `; ${blockedText(blocks)}` : '')
  const at = dateFrom(now)
  const report = { id, state: row.state, summary, reasons, ...(blocks && { blocks }), at }
  if (row.running_steps === null) return report
  const stored = documentOf<readonly StoredRunningStep[]>(row.running_steps)
  const runningSteps = stored.map((step) => ({ ...step, startedAt: dateFrom(step.startedAt) }))
  return { ...report, summary: `${summary}; ${runningText(stored, now)}`, runningSteps }
}

async function readOutages(
  row: ExplainRow,
  runner: Runner,
  now: number,
): Promise<readonly OutageRow[]> {
  const isHeld = limitReasons(row.capacity, now).some(({ limit }) => limit.type === 'hold')
  return isHeld ? runner.run(outagesOfHolds, { held_after: instantText(now) }) : []
}

function withOutage(
  reason: LimitReason,
  row: ExplainRow,
  outages: readonly OutageRow[],
): LimitReason {
  const held = joinQueue(queueOf(row.queue), reason.limit.group)
  const outage = outages.find(({ queue }) => queue === held)
  if (outage === undefined || reason.limit.type !== 'hold') return reason
  // The dashboard redacts an error by the kind of the job that it shows.
  const error = outage.kind === row.kind && { error: outage.error }
  return { ...reason, ...error, limit: { ...reason.limit, isOutage: true } }
}

export type StoredRunningStep = Omit<RunningStep, 'startedAt'> & { readonly startedAt: number }

function runningText(steps: readonly StoredRunningStep[], now: number): string {
  const named = steps.slice(0, MAX_NAMED_STEPS).map(({ name, attempt, startedAt }) => {
    const duration = ms(Math.max(0, Math.round(now - startedAt)))
    return `the step "${name}" for ${duration}${attempt > 1 ? ` (attempt ${attempt})` : ''}`
  })
  const more = steps.length > named.length ? ` and ${steps.length - named.length} more` : ''
  return `it has been in ${named.join(', ')}${more}`
}

// The jobs of a batch share one hold, and are due a little later.
const HOLD_TOLERANCE_MS = 1_000

/** In the order in which to solve them: the job itself, its queue, its workers, the jobs before it. */
export function reasonsOf(
  row: ExplainRow,
  now: number,
  outages: readonly OutageRow[] = [],
): readonly ExplainReason[] {
  const { expires_at } = row
  const itself =
    expires_at !== null && expires_at <= now
      ? [{ code: 'expired', expiresAt: dateFrom(expires_at) } as const]
      : notDue(row, now)
  const limits = limitReasons(row.capacity, now).map((each) => withOutage(each, row, outages))
  const [paused, workers] = [pauses(row), workersOf(row)]
  if (itself.length === 0) {
    // Without a worker the limits are not the cause.
    const causes = row.alive === 0 ? [...workers, ...limits] : [...limits, ...workers]
    return [...paused, ...causes, ...behind(limits.length > 0 ? { ...row, free: 0 } : row)]
  }
  // A job that threw `RateLimited` is paused until the end of its hold. After an outage it is retrying instead.
  const hold = limits.filter(
    (each) =>
      (row.reason === 'pause' || (row.reason === 'retry' && each.limit.isOutage === true)) &&
      each.code === 'not-due' &&
      each.limit.type === 'hold' &&
      each.dueAt.getTime() + HOLD_TOLERANCE_MS >= (row.due_at ?? 0),
  )
  return [
    ...(hold.length > 0 && itself[0]?.code === 'not-due' ? hold : itself),
    ...paused,
    ...workers,
  ]
}

function pauses({ queue, paused_at, group_paused_at }: ExplainRow): readonly ExplainReason[] {
  return [...pausedSince(queueOf(queue), paused_at), ...pausedSince(queue, group_paused_at)]
}

function pausedSince(queue: StoredQueue, since: number | null): readonly ExplainReason[] {
  return since === null
    ? []
    : [{ code: 'queue-paused', ...queueFields(queue), since: dateFrom(since) }]
}

function notDue(row: ExplainRow, now: number): readonly ExplainReason[] {
  const { due_at, dedup_key: dedupKey } = row
  if (due_at === null || due_at <= now) return []
  if (row.refusal !== null)
    return [
      { ...documentOf<Extract<ExplainReason, { code: 'refused' }>>(row.refusal), code: 'refused' },
    ]
  if (row.reason === 'suspend') {
    return [
      {
        code: 'not-due',
        dueAt: dateFrom(due_at),
        because: 'paused',
        suspended: suspendedReason(row),
      },
    ]
  }
  const by = row.held_by ?? row.turn_of
  if (dedupKey !== null && by !== null) {
    return [{ code: row.is_halted ? 'key-halted' : 'key-held', dedupKey, by }]
  }
  // The key is free: a worker makes the job due within a second. Without a worker that does not happen.
  const isFree = due_at === Number.POSITIVE_INFINITY
  if (isFree && row.alive === 0) return []
  const dueAt = dateFrom(isFree ? now : due_at)
  const error = row.last_error === null ? {} : { error: row.last_error }
  return [{ code: 'not-due', dueAt, because: causeOf(row.reason), ...error }]
}

function causeOf(reason: string | null): 'scheduled' | 'retrying' | 'paused' {
  if (reason === 'pause') return 'paused'
  return reason === 'retry' || reason === 'recover' ? 'retrying' : 'scheduled'
}

function workersOf(row: ExplainRow): readonly ExplainReason[] {
  const { kind, last_seen_at: seen, declared_queue: declaredQueue } = row
  const queue = queueOf(row.queue)
  if (row.has_manual_claim) return []
  if (row.alive === 0) {
    const lastSeenAt = seen === null ? null : dateFrom(seen)
    const hasMoved = declaredQueue !== null && declaredQueue !== queue
    return [{ code: 'no-worker', queue, kind, lastSeenAt, ...(hasMoved && { declaredQueue }) }]
  }
  if (row.free > 0) return []
  const { kind_running, kind_cap, queue_running, queue_cap, full_running, full_cap } = row
  const limits: readonly ExplainReason[] = [
    { code: 'kind-at-cap', kind, running: kind_running, cap: kind_cap },
    { code: 'queue-at-cap', running: queue_running, cap: queue_cap },
    { code: 'worker-full', running: full_running, cap: full_cap },
  ]
  return limits.filter((limit) => 'cap' in limit && limit.cap > 0)
}

function behind({ better, earlier, free }: ExplainRow): readonly ExplainReason[] {
  const value = better + earlier
  if (value === 0 || value < free) return []
  return [
    { code: 'behind', ahead: { value, exact: better < AHEAD_LIMIT && earlier < AHEAD_LIMIT } },
  ]
}

/** The explanation in a sentence. */
export function summaryOf(row: ExplainRow, reasons: readonly ExplainReason[]): string {
  switch (row.state) {
    case 'pending':
      return pendingText(row, reasons)
    case 'running':
      return `it has been running since ${instant(row.started_at)} in worker ${row.worker}`
    case 'completed':
      return `it completed at ${instant(row.finished_at)}`
    case 'dead':
      return `it has been dead (${row.reason}) since ${instant(row.finished_at)}, and will not run unless it is retried`
    case 'cancelled':
      return `it was cancelled at ${instant(row.finished_at)}, and will not run unless it is retried`
  }
}

function pendingText(
  { queue, reason }: ExplainRow,
  [first, ...others]: readonly ExplainReason[],
): string {
  if (first === undefined)
    return `a worker may take it from queue "${queueOf(queue)}" at any moment`
  const more = others.length === 0 ? '' : ` (and ${others.length} more)`
  const isLost = first.code === 'not-due' && reason === 'recover'
  const after = isLost ? ', after its worker died' : ''
  return `it is not running because ${reasonText(first)}${after}${more}`
}

/** A reason, as it follows "because". */
export function reasonText(reason: ExplainReason): string {
  switch (reason.code) {
    case 'not-due':
      if (reason.suspended !== undefined) return suspendedText(reason.suspended)
      if (reason.limit !== undefined) return limitWaitText(reason.limit, reason.dueAt, reason.error)
      return `it is due at ${reason.dueAt.toISOString()} (${reason.because}${after(reason.error)})`
    case 'queue-paused':
      return `${describeQueue(joinQueue(reason.queue, reason.group))} has been paused since ${reason.since.toISOString()}`
    case 'no-worker':
      return noWorkerText(reason)
    case 'kind-at-cap':
      return `kind "${reason.kind}" is at its limit: ${reason.running} of ${reason.cap} are running`
    case 'queue-at-cap':
      return `${reason.limit === undefined ? 'its queue' : limitSubject(reason.limit)} is at its limit: ${usedSlotsText(reason.running, reason.cap, reason.limit?.heldBy)}`
    case 'worker-full':
      return `all its workers are full: ${reason.running} of ${reason.cap} slots are taken`
    case 'behind':
      return `${countText(reason.ahead)} due jobs come first`
    case 'key-held':
      return `it waits until job ${reason.by} of the same key has ended`
    case 'key-halted':
      return `job ${reason.by} is dead and stops its key: retry that job, or skip it with mill.outboxes.skip()`
    case 'refused':
      return `its run was refused (${reason.mistake}), and it waits for corrected code${reason.isRepeatable ? '' : ' and jobs.reschedule()'}: ${reason.error}`
    case 'expired':
      return `it expired at ${reason.expiresAt.toISOString()}; maintenance will end it`
  }
}

function after(error: string | undefined): string {
  return error === undefined ? '' : ` after: ${error}`
}

function noWorkerText(reason: Extract<ExplainReason, { readonly code: 'no-worker' }>): string {
  const seen =
    reason.lastSeenAt === null
      ? ''
      : `; the last one that did reported at ${reason.lastSeenAt.toISOString()}`
  const cure =
    reason.declaredQueue === undefined
      ? ''
      : `; to move the job to queue "${reason.declaredQueue}" of its kind, use jobs.applyOptions() or millrace jobs apply-options, with --schedules if the kind has schedules`
  return `no running worker takes kind "${reason.kind}" from queue "${reason.queue}"${seen}${cure}`
}

function instant(milliseconds: number | null): string {
  return milliseconds === null ? 'an unknown time' : dateFrom(milliseconds).toISOString()
}

/** What a suspended workflow is waiting for: the end of a sleep, a signal or a child. */
export interface SuspendedReason {
  /** The latest 20 steps that are open, in order. The loser of a `Promise.race` is among them. */
  readonly steps: readonly Pick<JobStep, 'name' | 'type' | 'until' | 'signals'>[]
  /** How many steps are open. */
  readonly open: number
  /**
   * The latest time at which it continues. Null if only a signal or the end of a child can wake it.
   */
  readonly dueAt: Date | null
}

type StoredStep = Pick<JobStep, 'name' | 'type'> & {
  readonly until: number | null
  readonly accepts: readonly string[] | null
}

export function suspendedReason({ open_steps, open_count, due_at }: ExplainRow): SuspendedReason {
  const steps = documentOf<readonly StoredStep[]>(open_steps ?? '[]')
  return {
    steps: steps.map(({ accepts, ...step }) => ({
      ...step,
      until: dateOrNull(step.until),
      ...(accepts !== null && { signals: accepts }),
    })),
    open: open_count,
    dueAt: Number.isFinite(due_at) ? dateOrNull(due_at) : null,
  }
}

const MAX_NAMED_STEPS = 3

/** The reason as it follows "because". */
export function suspendedText({ steps, open }: SuspendedReason): string {
  if (open === 0) return 'it is suspended'
  const named = steps.slice(-MAX_NAMED_STEPS).map(({ name, type, until, signals = [name] }) => {
    const end = until === null ? '' : ` until ${until.toISOString()}`
    return `${STEP_LABELS[type]} "${signals.join('" or "')}"${end}`
  })
  const more = open > named.length ? ` and ${open - named.length} more` : ''
  return `it waits for ${named.join(', ')}${more}`
}
