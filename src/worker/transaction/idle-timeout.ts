import { untilAborted } from '../../core/async/wait.ts'
import { afterRealTime } from '../../core/time/clock.ts'
import type { Query, Queryable, Row } from '../../database/database.ts'
import { USER_STATEMENT } from '../../database/drivers/errors/sqlstates.ts'
import { DatabaseError } from '../../errors.ts'

/**
 * Abandons `work` when its transaction has been idle for a lease. The server has ended the transaction by then, but a
 * function that hangs would never notice.
 */
export function withIdleTimeout(
  transaction: Queryable,
  leaseMs: number,
  work: (transaction: Queryable) => Promise<void>,
): Promise<void> {
  const idle = new AbortController()
  let running = 0
  let isOver = false
  let cancelTimer: (() => void) | undefined

  async function query(each: Query): Promise<readonly Row[]> {
    idle.signal.throwIfAborted()
    cancelTimer?.()
    running += 1
    try {
      return await transaction.query(each)
    } finally {
      running -= 1
      if (running === 0 && !isOver)
        cancelTimer = afterRealTime(leaseMs, () => idle.abort(idleError(leaseMs)))
    }
  }

  return untilAborted(idle.signal, work({ query })).finally(() => {
    isOver = true
    cancelTimer?.()
  })
}

function idleError(leaseMs: number): DatabaseError {
  return new DatabaseError(
    `the batch was rolled back, because its transaction was idle for the whole lease of ${leaseMs} ms. Give its requests a timeout, or pass a longer lease.`,
    { sqlstate: '25P03', statement: USER_STATEMENT, retryable: true, outcomeUnknown: false },
  )
}
