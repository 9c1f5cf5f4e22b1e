import { MAX_HALTED_KEYS } from '../../core/counts.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Executor, Runner } from '../../database/connections/executor.ts'
import { WORKER_ALIVE_TTL_MS } from '../../jobs/inspect/known-workers.ts'
import { outagesOfHolds } from '../../jobs/inspect/outage-statements.ts'
import type { OutageRow } from '../../jobs/inspect/outage-statements.ts'
import { outlivedLocks } from '../../locks/lock-admin-statements.ts'
import type { OutlivedLockRow } from '../../locks/lock-admin-statements.ts'
import { haltedKeys } from '../../outbox/outbox-admin-statements.ts'
import type { HaltedRow } from '../../outbox/outbox-admin-statements.ts'
import { readQueues } from '../../queues/statements.ts'
import { createClaimers } from '../../worker/inspect/claimers.ts'
import type { Claimers } from '../../worker/inspect/claimers.ts'
import { failedLogins } from '../../worker/presence/heartbeat-statements.ts'
import type { FailedLoginRow } from '../../worker/presence/heartbeat-statements.ts'
import * as statements from './facts-statements.ts'
import type {
  DueRow,
  GrowingQueueRow,
  KindScheduleRow,
  LaggingConsumerRow,
  LateScheduleRow,
  RecordScheduleRow,
} from './facts-statements.ts'
import { stuckWaits } from './wait-statements.ts'
import type { StuckWaitRow } from './wait-statements.ts'
import { deadKinds } from './dead-statements.ts'
import type { DeadJobsRow } from './dead-statements.ts'
import { readFailingKinds } from './failing-kinds.ts'
import type { FailingKind } from './failing-kinds.ts'
import { groupsWithJobs, rateLimitedQueues } from './hold-statements.ts'
import type { RateLimitedRow } from './hold-statements.ts'
import { rateLimitedJobs } from './rate-limit-statements.ts'
import type { RateLimitedJobRow } from './rate-limit-statements.ts'
import { findHiddenKinds } from '../../jobs/stats/hidden-kinds.ts'
import { idPrefixAt } from '../../core/id.ts'
import { isQuietAfterFailures } from './failure-rate.ts'
import * as failures from './failure-statements.ts'
import type { FailedScheduleRow, ResettingScheduleRow, LostRunsRow } from './failure-statements.ts'
import { readRunFacts } from './hung-runs.ts'
import type { RunFacts } from './hung-runs.ts'
import { readCauses } from './causes.ts'
import type { CauseFacts } from './causes.ts'
import { FULL_WORKERS_THRESHOLD_MS, isFull, stalledMsOf } from './slots.ts'
import { readStalls } from './stalls.ts'
import type { StallFacts } from './stalls.ts'
import type { TargetOf } from '../targets.ts'
import type { Namespace } from '../../database/namespace.ts'
import { createCommand } from '../command.ts'
import type { Command } from '../command.ts'
import type { LatentRow } from '../latent-statements.ts'
import { readLatentJobs } from '../latent-work.ts'
import { LIMITS } from '../doctor/check.ts'
import { expiredLeases } from '../doctor/table-statements.ts'
import { sum } from '../../core/numbers.ts'
import { hasGroup, queueOf } from '../../core/stored-queue.ts'
import { readRestrictions } from '../../queues/limit-status.ts'
import { stoppedQueues } from '../../queues/status-statements.ts'
import type { StoppedRow } from '../../queues/status-statements.ts'
import type { CommitDelay } from '../../database/citus/barrier.ts'

/** Everything that the rules evaluate. Times are in milliseconds since the Unix epoch. */
export interface Facts extends RunFacts, StallFacts, CauseFacts {
  readonly now: number
  readonly command: Command
  readonly namespace: Namespace
  readonly due: readonly DueRow[]
  /** Jobs that a worker must first make due, while no live one does. */
  readonly latent: readonly LatentRow[]
  /** When each paused queue was paused. */
  readonly pausedSince: ReadonlyMap<string, number>
  /** The queues whose due jobs wait because of limits or holds. */
  readonly waitingForLimits: ReadonlySet<string>
  /** The queues that are on hold as a whole. */
  readonly held: ReadonlySet<string>
  /** Read only if a backlog is large. */
  readonly growing: readonly GrowingQueueRow[]
  /** Paused groups that have due jobs, and long holds. */
  readonly stopped: readonly StoppedRow[]
  readonly rateLimited: readonly RateLimitedRow[]
  /** The longest wait comes first. */
  readonly rateLimitedJobs: readonly RateLimitedJobRow[]
  readonly claimers: Claimers
  /** Live workers whose logins the database refuses. */
  readonly failedLogins: readonly FailedLoginRow[]
  /** The runs of the last hour. */
  readonly runs: readonly FailingKind[]
  /** How many jobs of each kind wait for a retry. Read only if a kind is quiet after failures. */
  readonly retrying: ReadonlyMap<string, number>
  /** The jobs that died within a day. */
  readonly dead: readonly DeadJobsRow[]
  readonly stuckWaits: readonly StuckWaitRow[]
  readonly outlivedLocks: readonly OutlivedLockRow[]
  readonly commitDelays: readonly CommitDelay[]
  readonly isCoordinatorDown: boolean
  readonly lateSchedules: readonly LateScheduleRow[]
  readonly recordSchedules: readonly RecordScheduleRow[]
  readonly failedSchedules: readonly FailedScheduleRow[]
  readonly resettingSchedules: readonly ResettingScheduleRow[]
  /** The schedules of kinds that have due jobs and no handler. */
  readonly unhandledSchedules: readonly KindScheduleRow[]
  readonly haltedKeys: readonly HaltedRow[]
  readonly laggingConsumers: readonly LaggingConsumer[]
  readonly outages: readonly OutageRow[]
  readonly refusedKinds: readonly failures.RefusedKindRow[]
  readonly missingPatches: readonly failures.MissingPatchRow[]
  readonly errorsAfterTransaction: readonly failures.ErrorsAfterTransactionRow[]
  readonly lostRuns: LostRunsRow | null
  readonly expiredLeases: { readonly leases: number; readonly since: number | null }
}

type LaggingConsumer = LaggingConsumerRow & { readonly isStuck?: true }

const MINUTE = 60_000

/** A pause or a hold that is longer may be a mistake. */
export const LONG_PAUSE_THRESHOLD_MS: number = 60 * MINUTE

const MAX_SCHEDULE_DELAY_MS = 2 * MINUTE
const MAX_CONSUMER_LAG = 10_000
const MAX_STEADY_BACKLOG = 1_000

/**
 * A rule that counts events needs some within this window too. So its finding clears within five minutes, although counts are
 * written and read with a delay.
 */
const RECENT_WINDOW_MS = 4 * MINUTE
const LOST_RUNS_WINDOW_MS = 10 * MINUTE
// Twice the longest backoff of a job whose patch is missing.
// Between two holds, the next requests may take until their timeout. The finding must not clear meanwhile.
const PROBE_WINDOW_MS = 60_000
const PATCH_WINDOW_MS = 10 * MINUTE
const BACKLOG_WINDOW_MS = 15 * MINUTE
const RECENT_WAITS_MS = 15 * MINUTE
const RUNS_WINDOW_MS = 60 * MINUTE
const DEAD_JOBS_WINDOW_MS = 24 * 60 * MINUTE
const ERRORS_AFTER_TRANSACTION_WINDOW_MS = 24 * 60 * MINUTE

const MAX_WORKERS = 1_000
// Shared by all queues.
const MAX_PENDING_JOBS = 50_000
const MAX_FINDINGS_PER_RULE = 100
const MAX_FAILURES = 5_000
const MAX_ROWS = 10_000

/** Whether many jobs are due, and not only since a moment ago. */
export function isLargeBacklog(due: readonly DueRow[], now: number): boolean {
  return due.some((jobs) => now - jobs.oldest_due_at > BACKLOG_WINDOW_MS) && areMany(due)
}

export function areMany(due: readonly DueRow[]): boolean {
  return due.some((jobs) => jobs.has_more) || sum(due.map((jobs) => jobs.due)) > MAX_STEADY_BACKLOG
}

/** Every statement here is bounded, so it is safe to run with millions of jobs. */
export async function readFacts(
  runner: Runner,
  { clock, namespace, barrier, distribution, origin }: Executor,
  targetOf: TargetOf,
): Promise<Facts> {
  const now = clock.now()
  const ago = (ms: number): string => instantText(now - ms)
  const [ofQueues, ofFailures, stuck, locks, late, halted, lagging] = await Promise.all([
    readQueueFacts(runner, now),
    readFailureFacts(runner, now),
    runner.run(stuckWaits, {
      max_rows: MAX_PENDING_JOBS,
      recent_id: idPrefixAt(now - RECENT_WAITS_MS),
    }),
    runner.run(outlivedLocks, { max_rows: MAX_FINDINGS_PER_RULE }),
    runner.run(statements.lateSchedules, {
      before: ago(MAX_SCHEDULE_DELAY_MS),
      most: MAX_FINDINGS_PER_RULE,
    }),
    runner.run(haltedKeys, { outbox: null, most: MAX_HALTED_KEYS }),
    runner.run(statements.laggingConsumers, {
      max_lag: MAX_CONSUMER_LAG,
      max_rows: MAX_FINDINGS_PER_RULE,
    }),
  ])
  return {
    now,
    command: createCommand(namespace),
    namespace,
    ...ofQueues,
    ...ofFailures,
    ...(await readStalls(runner, now, targetOf)),
    failedLogins: await runner.run(failedLogins, {
      alive_after: ago(WORKER_ALIVE_TTL_MS),
      max_rows: MAX_WORKERS,
    }),
    stuckWaits: stuck,
    outlivedLocks: locks,
    commitDelays: await barrier.delays(runner),
    isCoordinatorDown: (await distribution?.isCoordinatorUp()) === false,
    lateSchedules: late,
    recordSchedules: await runner.run(statements.recordSchedules, {
      max_rows: MAX_FINDINGS_PER_RULE,
    }),
    haltedKeys: halted,
    laggingConsumers: trackOffsets(origin, lagging, now),
    ...(await readCauses(runner, {
      now,
      kinds: suspectedKinds(ofQueues, now, targetOf),
      // Members of a fleet share a server, whose sessions not every viewer of a member may see.
      readsSessions: namespace.member === undefined,
    })),
  }
}

/** The kinds that hang, or have slots for which jobs have waited long enough for a finding. */
function suspectedKinds(
  facts: Pick<Facts, 'due' | 'claimers' | 'hungRuns' | 'waitingForLimits' | 'pausedSince'>,
  now: number,
  targetOf: TargetOf,
): readonly string[] {
  const maxWaitOf = (queue: string): number =>
    Math.min(FULL_WORKERS_THRESHOLD_MS, targetOf(queue) ?? Number.POSITIVE_INFINITY)
  const holders = facts.due
    .filter(({ queue }) => !facts.waitingForLimits.has(queue) && !facts.pausedSince.has(queue))
    .filter(({ queue, oldest_due_at: since }) => now - since > maxWaitOf(queue))
    .map(({ queue, kind }) => facts.claimers.of(queue, kind))
    .flatMap((claims) => (isFull(claims) ? claims.holders : []))
  return [...holders, ...facts.hungRuns].map(({ kind }) => kind)
}

// The database does not record when an offset last advanced, so each client remembers when it first saw it.
const offsetsSeenAt = new WeakMap<object, ReadonlyMap<string, number>>()
const offsetKey = (row: LaggingConsumerRow): string =>
  JSON.stringify([row.stream, row.consumer, row.saved])

/** Keeps a running consumer with a small lag only if its offset has not advanced for a minute. */
function trackOffsets(
  client: object,
  rows: readonly LaggingConsumerRow[],
  now: number,
): readonly LaggingConsumer[] {
  const earlier = offsetsSeenAt.get(client)
  const seenAt = (row: LaggingConsumerRow): number => earlier?.get(offsetKey(row)) ?? now
  offsetsSeenAt.set(client, new Map(rows.map((row) => [offsetKey(row), seenAt(row)])))
  return rows.flatMap((row) => {
    if (!row.has_reader || row.lag > MAX_CONSUMER_LAG) return row
    return now - seenAt(row) < MINUTE ? [] : { ...row, isStuck: true }
  })
}

async function readQueueFacts(runner: Runner, now: number) {
  const ago = (ms: number): string => instantText(now - ms)
  const [due, completed, queues, workers, running] = await Promise.all([
    readDueJobs(runner, now),
    runner.run(statements.completedKinds, { since: ago(MINUTE) }),
    runner.run(readQueues, {}),
    runner.run(statements.reportedWorkers, { most: MAX_WORKERS }),
    runner.run(statements.runningByWorker, {}),
  ])
  const claimers = createClaimers({
    workers,
    running,
    completed,
    aliveAfter: now - WORKER_ALIVE_TTL_MS,
  })
  const unhandled = [...new Set(due.map(({ kind }) => kind))].filter(
    (kind) => !claimers.handlesKind(kind),
  )
  const isRestricted = queues.some((row) => row.limits_version !== null || hasGroup(row.queue))
  const restrictions = isRestricted ? [...(await readRestrictions(runner, now))] : []
  const stalledKinds = due
    .map(({ queue, kind }) => claimers.of(queue, kind))
    .filter((claims) => stalledMsOf(claims, now) !== null)
    .flatMap(({ holders }) => holders.map(({ kind }) => kind))
  return {
    due,
    latent: await readLatentJobs(runner, ago(WORKER_ALIVE_TTL_MS)),
    claimers,
    ...(await readRunFacts(runner, now, stalledKinds)),
    pausedSince: new Map(
      queues.flatMap(({ queue, paused_at: since }) =>
        since === null || hasGroup(queue) ? [] : [[queueOf(queue), since] as const],
      ),
    ),
    waitingForLimits: new Set(
      restrictions.flatMap(([queue, { limits }]) => (limits?.isWaiting ? queue : [])),
    ),
    held: new Set(restrictions.flatMap(([queue, { limits }]) => (limits?.heldUntil ? queue : []))),
    stopped: isRestricted
      ? await runner.run(stoppedQueues, {
          after: instantText(now + LONG_PAUSE_THRESHOLD_MS),
          most: MAX_FINDINGS_PER_RULE,
        })
      : [],
    rateLimited: isRestricted ? await runner.run(rateLimitedQueues, {}) : [],
    rateLimitedJobs: await runner.run(rateLimitedJobs, {}),
    growing: isLargeBacklog(due, now)
      ? await runner.run(statements.growingQueues, {
          since: ago(BACKLOG_WINDOW_MS),
          recent_since: ago(RECENT_WINDOW_MS),
        })
      : [],
    unhandledSchedules:
      unhandled.length === 0
        ? []
        : await runner.run(statements.schedulesOfKinds, { kinds: JSON.stringify(unhandled) }),
  }
}

async function readDueJobs(runner: Runner, now: number): Promise<readonly DueRow[]> {
  const due = await runner.run(statements.dueJobs, { most: MAX_PENDING_JOBS })
  const capped = due.filter((jobs) => jobs.has_more)
  const hidden = await findHiddenKinds(runner, capped, instantText(now - WORKER_ALIVE_TTL_MS))
  const grouped = new Set(capped.flatMap((jobs) => (jobs.has_groups ? jobs.queue : [])))
  return [
    ...due,
    ...hidden.map((jobs) => ({ ...jobs, has_more: true, has_groups: grouped.has(jobs.queue) })),
  ]
}

async function readFailureFacts(runner: Runner, now: number) {
  const ago = (ms: number): string => instantText(now - ms)
  const [recent, lapsed] = [ago(RECENT_WINDOW_MS), ago(LIMITS.leaseMs)]
  const [runs, dead, failedSchedules, resettingSchedules, [lost], [expired]] = await Promise.all([
    readFailingKinds(runner, { since: now - RUNS_WINDOW_MS, recentSince: now - RECENT_WINDOW_MS }),
    runner.run(deadKinds, { since: ago(DEAD_JOBS_WINDOW_MS), max_rows: MAX_ROWS }),
    runner.run(failures.failedSchedules, { max_rows: MAX_ROWS }),
    runner.run(failures.resettingSchedules, { max_rows: MAX_ROWS }),
    runner.run(failures.lostRuns, {
      since: ago(LOST_RUNS_WINDOW_MS),
      recent_since: recent,
      lapsed_before: lapsed,
      max_rows: MAX_FAILURES,
    }),
    runner.run(expiredLeases, { before: lapsed, most: failures.MAX_COUNTED_LEASES }),
  ])
  const retrying = runs.some(isQuietAfterFailures)
    ? await runner.run(failures.retryingKinds, {
        since: ago(RUNS_WINDOW_MS),
        max_rows: MAX_FAILURES,
      })
    : []
  return {
    runs,
    retrying: new Map(retrying.map(({ kind, jobs }) => [kind, jobs])),
    outages: await readOutages(runner, ago(PROBE_WINDOW_MS)),
    refusedKinds: await runner.run(failures.refusedKinds, {}),
    missingPatches: await runner.run(failures.missingPatches, {
      since: ago(PATCH_WINDOW_MS),
      max_rows: MAX_FAILURES,
    }),
    errorsAfterTransaction: await runner.run(failures.errorsAfterTransaction, {
      since: ago(ERRORS_AFTER_TRANSACTION_WINDOW_MS),
      max_rows: MAX_FAILURES,
    }),
    dead,
    failedSchedules,
    resettingSchedules,
    lostRuns: lost ?? null,
    expiredLeases: expired ?? { leases: 0, since: null },
  }
}

/** A group stays on hold after its last job has ended, but then nothing waits for its provider. */
async function readOutages(runner: Runner, heldAfter: string): Promise<readonly OutageRow[]> {
  const outages = await runner.run(outagesOfHolds, { held_after: heldAfter })
  const groups = outages.map(({ queue }) => queue).filter(hasGroup)
  if (groups.length === 0) return outages
  const rows = await runner.run(groupsWithJobs, { groups: JSON.stringify(groups) })
  const withJobs = new Set(rows.map(({ queue }) => queue))
  return outages.filter(({ queue }) => !hasGroup(queue) || withJobs.has(queue))
}
