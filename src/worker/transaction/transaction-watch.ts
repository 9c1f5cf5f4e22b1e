import type { Executor } from '../../database/connections/executor.ts'
import { endTransaction, openTransaction } from './transaction-statements.ts'

/**
 * Detects dead connections of open transactions. If the network drops packets silently, a statement
 * would wait for its full timeout, while the lease is renewed over another connection. So the worker
 * checks over another connection whether the transaction still exists. If not, twice in a row, it
 * closes the connection. Twice, because after a commit the response may still be on its way.
 *
 * If the transaction must be rolled back, the server is told to end its session, because a statement that
 * is still running would keep the lease locked.
 */
export interface TransactionWatch {
  /** To be called when the transaction has begun, with its session. */
  started(session: ServerSession): void
  /** The commit is being sent. From now on the session is not ended. */
  committing(): void
  end(): void
}

/** The server session of a transaction, and when the transaction began, in microseconds. */
export interface ServerSession {
  readonly pid: number
  readonly began: string
}

export interface WatchedTransaction {
  readonly leaseMs: number
  readonly rollbackSignal: AbortSignal
  /** Closes the connection on this side, so that whatever waits on it fails. */
  readonly giveUp: () => void
}

const CHECKS_PER_LEASE = 3
const MIN_CHECK_INTERVAL_MS = 1_000
const MAX_MISSED_CHECKS = 2
// Beginning a transaction needs no lock, so it must be quick.
const BEGIN_TIMEOUT_MS = { min: 5_000, max: 30_000 }

/** To be called before the transaction begins. */
export function watchTransaction(
  { leaseMs, rollbackSignal, giveUp }: WatchedTransaction,
  executor: Executor,
): TransactionWatch {
  const { clock, engine } = executor
  if (engine.isSingleConnection) return { started: noop, committing: noop, end: noop }
  const intervalMs = Math.max(MIN_CHECK_INTERVAL_MS, leaseMs / CHECKS_PER_LEASE)
  const beginTimeoutMs = Math.max(BEGIN_TIMEOUT_MS.min, Math.min(BEGIN_TIMEOUT_MS.max, leaseMs))
  let known: ServerSession | undefined
  let missing = 0
  let isOver = false
  let cancel = clock.after(beginTimeoutMs, giveUp)

  async function check(session: ServerSession): Promise<void> {
    const isOpen = await exists(session)
    if (isOver) return
    missing = isOpen ? 0 : missing + 1
    if (missing < MAX_MISSED_CHECKS) checkLater(session)
    else giveUp()
  }

  function checkLater(session: ServerSession): void {
    cancel = clock.after(intervalMs, () => void check(session))
  }

  /** If the database cannot be reached, nothing is known. */
  async function exists({ pid, began }: ServerSession): Promise<boolean> {
    try {
      const rows = await executor.lane('settle alone').run(openTransaction, { pid, began })
      return rows.length > 0
    } catch {
      return true
    }
  }

  function terminate(): void {
    if (known === undefined) return
    const ended = executor
      .lane('settle alone')
      .run(endTransaction, { pid: known.pid, began: known.began })
    // If this fails, the session ends after its statement, or when it has been idle for too long.
    ended.catch(() => undefined)
  }

  rollbackSignal.addEventListener('abort', terminate, { once: true })
  return {
    started(session) {
      known = session
      cancel()
      if (!isOver) checkLater(session)
    },
    committing: () => rollbackSignal.removeEventListener('abort', terminate),
    end() {
      isOver = true
      rollbackSignal.removeEventListener('abort', terminate)
      cancel()
    },
  }
}

function noop(): void {}
