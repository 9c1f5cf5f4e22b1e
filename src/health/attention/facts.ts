import { instantText } from '../../core/time/instant-text.ts'
import type { Executor, Runner } from '../../database/connections/executor.ts'
import { millraceCommand } from '../../database/migrate/migration-command.ts'
import { WORKER_ALIVE_TTL_MS } from '../../jobs/stats/stats.ts'
import { haltedKeys } from '../../outbox/outbox-admin-statements.ts'
import type { HaltedRow } from '../../outbox/outbox-admin-statements.ts'
import { readQueues } from '../../queues/statements.ts'
import { createClaimers } from './claimers.ts'
import type { Claimers } from './claimers.ts'
import * as statements from './facts-statements.ts'
import type {
  DueRow,
  IdleConsumerRow,
  LateScheduleRow,
  LostRunsRow,
  RecentRunsRow,
} from './facts-statements.ts'
import { hasGroup, queueOf } from '../../core/stored-queue.ts'
import { readRestrictions } from '../../queues/limit-status.ts'
import { stoppedQueues } from '../../queues/status-statements.ts'
import type { StoppedRow } from '../../queues/status-statements.ts'

/** Everything that the rules evaluate. Times are in milliseconds since the Unix epoch. */
export interface Facts {
  readonly now: number
  /** The `millrace` command with these arguments, for this namespace. */
  readonly command: (args: string) => string
  readonly due: readonly DueRow[]
  /** When each paused queue was paused. */
  readonly pausedSince: ReadonlyMap<string, number>
  /** The queues whose due jobs wait because of limits or holds. */
  readonly waitingForLimits: ReadonlySet<string>
  /** Paused groups that have due jobs, and long holds. */
  readonly stopped: readonly StoppedRow[]
  readonly claimers: Claimers
  /** The runs of the last hour. */
  readonly runs: readonly RecentRunsRow[]
  readonly lateSchedules: readonly LateScheduleRow[]
  readonly haltedKeys: readonly HaltedRow[]
  readonly idleConsumers: readonly IdleConsumerRow[]
  readonly lostRuns: LostRunsRow
}

const MINUTE = 60_000

/** How long a schedule may be late. */
export const MAX_SCHEDULE_DELAY_MS: number = 2 * MINUTE
/** A pause or a hold that is longer may be a mistake. */
export const LONG_PAUSE_THRESHOLD_MS: number = 60 * MINUTE
/** Lost runs are counted within this window. */
export const LOST_RUNS_WINDOW_MS: number = 10 * MINUTE
/** How many unread events a consumer may have while no process runs it. */
export const MAX_CONSUMER_LAG = 10_000

const RECENT_RUNS_WINDOW_MS = 60 * MINUTE
const MAX_WORKERS = 1_000
// Shared by all queues.
const MAX_DUE_JOBS = 50_000
const MAX_FINDINGS_PER_RULE = 100
const MAX_HALTED_KEYS = 1_000
const MAX_LOST_RUN_ROWS = 5_000

/** Every statement here is bounded, so it is safe to run with millions of jobs. */
export async function readFacts(
  runner: Runner,
  { clock, namespace }: Pick<Executor, 'clock' | 'namespace'>,
): Promise<Facts> {
  const now = clock.now()
  const ago = (ms: number): string => instantText(now - ms)
  const [due, completed, queues, workers, running, runs, late, halted, idle, [lost]] =
    await Promise.all([
      runner.run(statements.dueJobs, { most: MAX_DUE_JOBS }),
      runner.run(statements.completedKinds, { since: ago(MINUTE) }),
      runner.run(readQueues, {}),
      runner.run(statements.reportedWorkers, { most: MAX_WORKERS }),
      runner.run(statements.runningByWorker, {}),
      runner.run(statements.recentRuns, { since: ago(RECENT_RUNS_WINDOW_MS) }),
      runner.run(statements.lateSchedules, {
        before: ago(MAX_SCHEDULE_DELAY_MS),
        most: MAX_FINDINGS_PER_RULE,
      }),
      runner.run(haltedKeys, { outbox: null, most: MAX_HALTED_KEYS }),
      runner.run(statements.idleConsumers, { lag: MAX_CONSUMER_LAG, most: MAX_FINDINGS_PER_RULE }),
      runner.run(statements.lostRuns, { since: ago(LOST_RUNS_WINDOW_MS), most: MAX_LOST_RUN_ROWS }),
    ])
  const isRestricted = queues.some((row) => row.limits_version !== null || hasGroup(row.queue))
  const restrictions = isRestricted ? await readRestrictions(runner, now) : []
  const stopped = isRestricted
    ? await runner.run(stoppedQueues, {
        after: instantText(now + LONG_PAUSE_THRESHOLD_MS),
        most: MAX_FINDINGS_PER_RULE,
      })
    : []
  return {
    now,
    waitingForLimits: new Set(
      [...restrictions].flatMap(([queue, { limits }]) =>
        limits?.isWaiting === true ? [queue] : [],
      ),
    ),
    stopped,
    command: (args) => millraceCommand(namespace, args),
    due,
    pausedSince: new Map(
      queues.flatMap(({ queue, paused_at: since }) =>
        since === null || hasGroup(queue) ? [] : [[queueOf(queue), since]],
      ),
    ),
    claimers: createClaimers({
      workers,
      running,
      completed,
      aliveAfter: now - WORKER_ALIVE_TTL_MS,
    }),
    runs,
    lateSchedules: late,
    haltedKeys: halted,
    idleConsumers: idle,
    lostRuns: lost ?? { lost: 0, since: null, example: null, stalled: null },
  }
}
