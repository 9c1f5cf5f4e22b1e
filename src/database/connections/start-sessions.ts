import { DatabaseError } from '../../errors.ts'
import type { Engine, Queryable, Session } from '../database.ts'
import { createMutex } from '../drivers/mutex.ts'
import type { Permit } from './connection-budget.ts'
import type { Executor } from './executor.ts'
import type { DatabaseConnections } from './database-connections.ts'
import { isConnectionRejected } from './lane-connection.ts'
import { LOCK_TIMEOUT_MS } from './lock-timeout.ts'
import { createMemberTurns } from './member-turns.ts'

/** Where a start check sends its queries, and gets the session for a migration. */
export interface StartAccess {
  readonly queryable: Queryable
  readonly engine: Pick<Engine, 'connect' | 'driver' | 'startWithTables'>
}

/**
 * Runs the start checks of members, a few at a time. Each has a connection that closes afterwards, because a server
 * process keeps all that it has read from the catalogue.
 */
export type RunStart = (
  executor: Executor,
  check: (access: StartAccess) => Promise<void>,
) => Promise<void>

const MAX_CONCURRENCY = 3
const BUDGET_PER_CHECK = 4

export function createStartSessions(database: DatabaseConnections, signal: AbortSignal): RunStart {
  const { budget } = database
  const { engine, clock, timeoutMs } = database.options
  if (engine.isSingleConnection) {
    const runExclusive = createMutex()
    return ({ unprepared }, check) => runExclusive(() => check({ queryable: unprepared, engine }))
  }
  let free = Math.min(MAX_CONCURRENCY, Math.floor((budget.max ?? Infinity) / BUDGET_PER_CHECK))
  const waiting: { resolve(): void; reject(error: unknown): void }[] = []

  const runOnSession: RunStart = async (executor, check) => {
    let permit: Permit | undefined
    let session: Promise<Session> | undefined
    const closeSession = async (): Promise<void> => {
      await session?.then((open) => open.close()).catch(() => undefined)
      session = undefined
    }
    const open: Engine['connect'] = async (options) => {
      permit ??= await budget.acquire(signal)
      return engine.connect(options)
    }
    // A handler that opens a member may hold the last connection of the budget, and would wait for itself.
    let usesLane = !budget.isAvailable
    const query: Queryable['query'] = async (each) => {
      if (usesLane) return database.lane('enqueue').query(executor, { ...each, isUnprepared: true })
      session ??= open({
        purpose: 'check',
        timeoutMs,
        prepare: false,
        lockTimeoutMs: LOCK_TIMEOUT_MS,
      })
      const own = await session.catch((error: unknown) => {
        if (!isConnectionRejected(error)) throw error
      })
      usesLane = own === undefined
      return own?.query(each) ?? query(each)
    }
    const connect: Engine['connect'] = (options) => closeSession().then(() => open(options))
    try {
      await check({ queryable: { query }, engine: { driver: engine.driver, connect } })
    } finally {
      await closeSession()
      permit?.release()
    }
  }

  const runInSlot: RunStart = async (executor, check) => {
    if (free > 0) free -= 1
    else await new Promise<void>((resolve, reject) => waiting.push({ resolve, reject }))
    try {
      signal.throwIfAborted()
      await database.lane('enqueue').ready()
      await runOnSession(executor, check)
    } catch (error) {
      // Otherwise each waiting member would take a connect timeout of its own.
      if (error instanceof DatabaseError && error.unsent && error.statement === null)
        for (const each of waiting.splice(0)) each.reject(error)
      throw error
    } finally {
      const next = waiting.shift()
      if (next === undefined) free += 1
      else next.resolve()
    }
  }

  // A locked member has no slot while it backs off.
  return (executor, check) =>
    createMemberTurns(clock, signal)(
      () => runInSlot(executor, check),
      () => timeoutMs,
    )
}
