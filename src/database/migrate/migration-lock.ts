import { createHash } from 'node:crypto'
import { createDatabaseClock } from '../../core/time/clock.ts'
import type { DatabaseClock } from '../../core/time/clock.ts'
import { wait } from '../../core/async/wait.ts'
import { DatabaseError, MigrationError } from '../../errors.ts'
import { takeSample } from '../connections/clock-sample.ts'
import type { Session, TransactionSession } from '../database.ts'
import { LOCK_NOT_AVAILABLE } from '../drivers/errors/sqlstates.ts'
import type { Namespace } from '../namespace.ts'
import { bind } from '../statement.ts'
import {
  createLockTimeouts,
  MIN_LOCK_TIMEOUT_MS,
  safeTimeoutMs,
  SHORT_LOCK_TIMEOUT_MS,
} from './lock-timeouts.ts'
import { lockSql } from './migration-plan.ts'
import type { RelationLock } from './migration-plan.ts'
import { limitMigration, lockMigrations } from './migration-statements.ts'
import { blockersText, findBlockers, isAutovacuum, pidsOf } from './migration-wait.ts'
import type { MigrationWait } from './migration-wait.ts'
import { firstLeaseEnd } from './wait-statements.ts'
import type { BlockerRow } from './wait-statements.ts'

export interface WaitOptions {
  readonly onWait?: ((wait: MigrationWait) => void) | undefined
  /** How long to retry. Default: two minutes. */
  readonly maxWaitMs?: number | undefined
}

export interface MigrationTransaction extends TransactionSession {
  /** Takes the locks within one shared timeout. If that fails, the report names the table. */
  lock(locks: readonly RelationLock[]): Promise<void>
}

type Work<T> = (transaction: MigrationTransaction) => Promise<T>

const RETRY_DELAY_MS = 1_000
const MAX_WAIT_MS = 120_000
const REPORT_INTERVAL_MS = 5_000
const BLOCKED = new Set([LOCK_NOT_AVAILABLE, '40P01'])

/**
 * Runs `work` in a transaction while no other process migrates the namespace. Retries it after a
 * lock timeout or a deadlock.
 */
export async function withMigrationLock<T>(
  session: Session,
  namespace: Namespace,
  task: Work<T> | (WaitOptions & { readonly work: Work<T> }),
): Promise<T> {
  const { work, ...options } = typeof task === 'function' ? { work: task } : task
  // Waits take real time, whatever clock dates the history.
  const clock = createDatabaseClock()
  try {
    return await session.transaction(async (transaction) => {
      await limitWaits(transaction, namespace, 0)
      await transaction.query(
        bind(lockMigrations, { key: lockKey('migrations', namespace) }, namespace),
      )
      await limitWaits(transaction, namespace, MIN_LOCK_TIMEOUT_MS)
      await transaction.execute('savepoint step')
      return retry({ transaction, namespace, clock }, work, options)
    })
  } finally {
    clock.close()
  }
}

interface Turn {
  readonly transaction: TransactionSession
  readonly namespace: Namespace
  readonly clock: DatabaseClock
}

interface Blocked {
  readonly error: unknown
  /** Undefined: a statement waited for a lock that was not taken in advance. */
  readonly lock: RelationLock | undefined
}

// The process keeps its turn between attempts: the next one would only block the same tables.
async function retry<T>(
  turn: Turn,
  work: Work<T>,
  { onWait, maxWaitMs = MAX_WAIT_MS }: WaitOptions,
): Promise<T> {
  const { transaction, namespace, clock } = turn
  const timeouts = createLockTimeouts()
  const startedAt = clock.elapsed()
  let reportAt = startedAt + RETRY_DELAY_MS
  let deadline = startedAt + MIN_LOCK_TIMEOUT_MS
  let limitedBy: string | undefined
  for (;;) {
    const attemptedAt = clock.elapsed()
    const outcome = await attempt(turn, work, deadline)
    if ('result' in outcome) return outcome.result
    const failedAt = clock.elapsed()
    await takeSample(transaction, clock, namespace)
    const blockers = await findBlockers(transaction, namespace, { ...outcome, now: nowOf(clock) })
    const report = describe(namespace, { ...outcome, blockers, limitedBy })
    const waitedMs = failedAt - startedAt
    if (waitedMs >= maxWaitMs) throw gaveUp(outcome.error, report, waitedMs)
    if (failedAt >= reportAt) {
      const subject =
        outcome.error instanceof MigrationError ? outcome.error.migration : 'migrate up'
      onWait?.({ ...report, message: `${subject} is waiting for ${report.message}` })
      reportAt = failedAt + REPORT_INTERVAL_MS
    }
    // The server cancels autovacuum only for a request that has waited for `deadlock_timeout`.
    const others = blockers.filter((each) => !isAutovacuum(each)).map((each) => each.transaction)
    const wantedMs = timeouts.next(others, failedAt)
    // Workers get at least half of the time. The server ends a transaction that idles for 30 s.
    await wait(clock, Math.max(RETRY_DELAY_MS, deadline - attemptedAt))
    const checkedAt = clock.elapsed()
    const { safeMs, owner } = await readLeaseLimit(turn)
    deadline = checkedAt + Math.min(wantedMs, safeMs)
    if (wantedMs > SHORT_LOCK_TIMEOUT_MS) limitedBy = safeMs < wantedMs ? owner : undefined
  }
}

async function attempt<T>(
  { transaction, namespace, clock }: Turn,
  work: Work<T>,
  deadline: number,
): Promise<{ readonly result: T } | Blocked> {
  let requested: RelationLock | undefined
  // `lock_timeout` applies to each lock separately.
  const limit = (): Promise<void> =>
    limitWaits(transaction, namespace, Math.max(MIN_LOCK_TIMEOUT_MS, deadline - clock.elapsed()))

  async function lock(locks: readonly RelationLock[]): Promise<void> {
    for (requested of locks) {
      await limit()
      await transaction.execute(namespace.apply(lockSql(requested)))
    }
    requested = undefined
    await limit()
  }

  try {
    if (deadline - clock.elapsed() > MIN_LOCK_TIMEOUT_MS) await limit()
    const result = await work({
      query: (query) => transaction.query(query),
      execute: (text) => transaction.execute(text),
      lock,
    })
    return { result }
  } catch (error) {
    if (!isBlocked(error)) throw error
    await transaction.execute('rollback to savepoint step')
    return { error, lock: requested }
  }
}

/** How long all statements may stall without costing a lease, and whose lease decides that. */
async function readLeaseLimit({
  transaction,
  namespace,
  clock,
}: Turn): Promise<{ readonly safeMs: number; readonly owner?: string }> {
  try {
    const [row] = await transaction.query(bind(firstLeaseEnd, { now: nowOf(clock) }, namespace))
    if (row === undefined) return { safeMs: Number.POSITIVE_INFINITY }
    const owner = `${String(row['what'])} ${JSON.stringify(row['name'])}`
    return { safeMs: safeTimeoutMs(Number(row['left_ms'])), owner }
  } catch (error) {
    // The leases are unknown if a table is locked, missing or not readable.
    const isUnreadable = error instanceof DatabaseError && error.sqlstate?.startsWith('42') === true
    if (isUnreadable || isBlocked(error)) return { safeMs: MIN_LOCK_TIMEOUT_MS }
    throw error
  } finally {
    await transaction.execute('rollback to savepoint step')
  }
}

function describe(
  { schema, prefix }: Namespace,
  {
    lock,
    blockers,
    limitedBy,
  }: Blocked & { readonly blockers: readonly BlockerRow[]; readonly limitedBy: string | undefined },
): MigrationWait {
  const name = lock === undefined ? (blockers[0]?.relation ?? null) : prefix + lock.name
  const table = name === null ? null : `${schema}.${name}`
  const parts = [
    table === null ? 'a lock' : `a lock${lock === undefined ? ', probably' : ''} on ${table}`,
    blockers.length === 0 ? '.' : `, held by ${blockersText(blockers)}.`,
    limitedBy === undefined
      ? ''
      : ` The lease of ${limitedBy} is too short for a longer attempt. If handlers hold the lock, pause their queue until the migration is done.`,
  ]
  return { table, pids: pidsOf(blockers), message: parts.join('') }
}

function gaveUp(error: unknown, { message }: MigrationWait, waitedMs: number): unknown {
  if (!(error instanceof MigrationError)) return error
  const why = `it waited ${Math.round(waitedMs / 1_000)} s for ${message} The migration was rolled back. Run it again when those transactions have ended.`
  return new MigrationError(error.migration, why, { cause: error.cause })
}

export async function pause(): Promise<void> {
  const clock = createDatabaseClock()
  await wait(clock, RETRY_DELAY_MS)
  clock.close()
}

// A statement_timeout of the role is meant for queries of the application, not for building an
// index.
async function limitWaits(
  transaction: TransactionSession,
  namespace: Namespace,
  timeoutMs: number,
): Promise<void> {
  const params = { lock_timeout: String(Math.round(timeoutMs)) }
  await transaction.query(bind(limitMigration, params, namespace))
}

function nowOf(clock: DatabaseClock): string {
  return new Date(clock.now()).toISOString()
}

// One number for each purpose, schema and prefix. None can contain NUL, so it separates them.
export function lockKey(purpose: 'migrations' | 'indexes', { schema, prefix }: Namespace): string {
  const digest = createHash('sha256').update(`${purpose}\0${schema}\0${prefix}`).digest()
  return digest.readBigInt64BE().toString()
}

function isBlocked(error: unknown): boolean {
  const origin = error instanceof MigrationError ? error.cause : error
  return origin instanceof DatabaseError && BLOCKED.has(origin.sqlstate ?? '')
}
