import { createClaimers } from '../../src/worker/inspect/claimers.ts'
import type { ReportRow, RunningRow } from '../../src/worker/inspect/claimers.ts'
import type { DueRow } from '../../src/health/attention/facts-statements.ts'
import type { Facts } from '../../src/health/attention/facts.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { createCommand } from '../../src/health/command.ts'
import type { FailingKind } from '../../src/health/attention/failing-kinds.ts'
import type { LostRunsRow } from '../../src/health/attention/failure-statements.ts'

export const NOW: number = Date.UTC(2026, 5, 15, 12)
export const SECOND = 1_000
export const MINUTE = 60_000
export const HOUR: number = 60 * MINUTE

/** Facts of a healthy database, with overrides. */
export function facts(
  overrides: Partial<Facts> & {
    workers?: ReportRow[]
    running?: RunningRow[]
    completed?: { queue: string; kind: string }[]
  },
): Facts {
  const { workers = [worker()], running = [], completed = [], ...rest } = overrides
  return {
    now: NOW,
    namespace: createNamespace(),
    command: createCommand({ schema: 'millrace', prefix: '' }),
    due: [],
    latent: [],
    pausedSince: new Map(),
    waitingForLimits: new Set(),
    stopped: [],
    rateLimited: [],
    rateLimitedJobs: [],
    claimers: createClaimers({ workers, running, completed, aliveAfter: NOW - 2 * MINUTE }),
    runs: [],
    lateSchedules: [],
    recordSchedules: [],
    haltedKeys: [],
    held: new Set(),
    growing: [],
    retrying: new Map(),
    dead: [],
    hungRuns: [],
    hasAllRuns: true,
    usualRunMs: new Map(),
    paces: new Map(),
    lockHolders: [],
    failedLogins: [],
    stuckWaits: [],
    failedSchedules: [],
    resettingSchedules: [],
    unhandledSchedules: [],
    laggingConsumers: [],
    outages: [],
    refusedKinds: [],
    missingPatches: [],
    errorsAfterTransaction: [],
    failingJobs: [],
    keyBlockers: [],
    blocked: [],
    outlivedLocks: [],
    commitDelays: [],
    isCoordinatorDown: false,
    lostRuns: null,
    expiredLeases: { leases: 0, since: null },
    ...rest,
  }
}

export function due(
  queue: string,
  kind: string,
  waited: number,
  more: Partial<DueRow> = {},
): DueRow {
  const counted = { due: 3, has_more: false, has_groups: false }
  return { queue, kind, ...counted, oldest_due_at: NOW - waited, ...more }
}

export function worker(overrides: Partial<ReportRow> = {}): ReportRow {
  const seen = { worker: 'app-1', seen_at: NOW - 10 * SECOND, is_stopped: false, concurrency: 10 }
  return { ...seen, queues: '{"mail":null}', kinds: '{"letter":null}', ...overrides }
}

export function runs(
  kind: string,
  all: number,
  failed: number,
  more: Partial<FailingKind> = {},
): FailingKind {
  const incident = { startedAt: NOW - HOUR, isAfterOutage: false, givesUp: false }
  const recent = { recent_runs: all, recent_failed: failed, recent_lost: 0 }
  return {
    kind,
    runs: all,
    failed,
    lost: 0,
    has_recovered: false,
    last_failed_at: NOW - 150 * SECOND,
    ...recent,
    ...incident,
    ...more,
  }
}

export function lost(count: number): LostRunsRow {
  return {
    lost: count,
    has_more: false,
    since: NOW,
    job_id: 'a',
    worker: 'app-1',
    is_stalled: false,
  }
}
