import type { ClusterCheck } from '../../database/citus/cluster-check.ts'
import type { Layout } from '../../database/citus/distributed/layout.ts'
import { withNodeTimeouts } from '../../database/citus/node-connections.ts'
import type { Executor, Runner } from '../../database/connections/executor.ts'
import type { Queryable, Session, SessionOptions } from '../../database/database.ts'
import type { Finding, Suggestion } from '../finding.ts'
import type { ServerRow } from './server-statements.ts'

/** What one check has found. */
export interface CheckResult {
  readonly findings?: readonly Finding[]
  readonly suggestions?: readonly Suggestion[]
  readonly passed?: readonly string[]
  readonly skipped?: readonly string[]
  /** The subjects of the findings about sessions that block Millrace. */
  readonly blockers?: readonly string[]
  /** Commits wait for a synchronous standby, or the next one will. */
  readonly lacksStandby?: boolean
}

/** What the checks work with. */
export interface CheckContext {
  readonly executor: Executor
  /** A dedicated connection, with short timeouts. */
  readonly session: Session
  /** Sends statements on it. */
  readonly runner: Runner
  readonly server: ServerRow
  readonly limits: Limits
  /** Set for a distributed namespace. */
  readonly layout?: Layout | undefined
}

/** The thresholds for findings. Tests lower them. */
export interface Limits {
  /** How long a snapshot may be held, in milliseconds. */
  readonly snapshotMs: number
  /** How many transactions may start meanwhile, for snapshots whose age is not known. */
  readonly snapshotTransactions: number
  /** How long a transaction may stay prepared on a node of a cluster, in milliseconds. */
  readonly preparedMs: number
  /** How long a move to another node may wait for its lock, in milliseconds. */
  readonly moveMs: number
  /** How old a transaction that blocks Millrace may be, in milliseconds. */
  readonly blockerMs: number
  /** How long a commit may wait for a synchronous standby, in milliseconds. */
  readonly commitMs: number
  readonly slotBytes: number
  readonly deadRows: number
  readonly earlyCheckpoints: number
  /** How long after it has expired a lease may still exist, in milliseconds. */
  readonly leaseMs: number
  readonly clockMs: number
  /** From 0 to 1. */
  readonly notifications: number
  /** The share of the guaranteed locks that a dump may need. */
  readonly dumpLocks: number
}

export const LIMITS: Limits = {
  snapshotMs: 600_000,
  snapshotTransactions: 1_000_000,
  preparedMs: 120_000,
  moveMs: 5_000,
  blockerMs: 5_000,
  commitMs: 5_000,
  slotBytes: 4 * 1_024 ** 3,
  deadRows: 100_000,
  earlyCheckpoints: 20,
  leaseMs: 60_000,
  clockMs: 5_000,
  notifications: 0.25,
  dumpLocks: 1,
}

/** A server that checks run on. */
export interface CheckTarget {
  readonly executor: Executor
  /** Set for the holder of a distributed namespace. */
  readonly node?: string
  runnerOn(session: Session): Promise<Runner>
}

// The doctor must not add load to a server that already has problems.
export const DOCTOR_SESSION: SessionOptions = {
  purpose: 'doctor',
  timeoutMs: 5_000,
  prepare: false,
  lockTimeoutMs: 1_000,
}

/** A finding that has no start time. */
export function createFinding(
  level: Finding['level'],
  code: Finding['code'],
  { subject = null, message, cure }: { subject?: string | null; message: string; cure: string },
): Finding {
  return { code, level, subject, message, cure, since: null }
}

/** For statements that make Citus connect to other nodes. */
export function clusterSession({ session, executor }: CheckContext): Queryable {
  return withNodeTimeouts(session, executor.namespace, DOCTOR_SESSION.timeoutMs)
}

export function clusterResult({ warnings, ...rest }: ClusterCheck): CheckResult {
  return { ...rest, findings: warnings.map((each) => ({ level: 'warning', ...each, since: null })) }
}

/** Cures run on the coordinator, which knows a shard's table or index without the number. */
export function withoutShard<T extends { readonly name: string }>(
  { layout }: Pick<CheckContext, 'layout'>,
  rows: readonly T[],
): readonly T[] {
  return layout === undefined
    ? rows
    : rows.map((row) => ({ ...row, name: row.name.replace(/_\d+("?)$/, '$1') }))
}
