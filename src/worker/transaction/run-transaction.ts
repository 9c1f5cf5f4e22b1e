import { untilAborted } from '../../core/async/wait.ts'
import { runSerially } from '../../database/connections/run-serially.ts'
import type { Queryable, Value } from '../../database/database.ts'
import { restoreTimes } from '../../database/drivers/column-values.ts'
import { USER_STATEMENT } from '../../database/drivers/errors/sqlstates.ts'
import type { Producer } from '../../jobs/enqueue/producer.ts'
import { createNestedTransactions } from './nested-transactions.ts'
import { settleInTransaction } from './settle-in-transaction.ts'
import type { RunTransaction, TransactionServices } from './settle-in-transaction.ts'
import type { TransactionProducer } from './transaction-producer.ts'
import {
  boundAndLock,
  boundTransaction,
  defaultPlans,
  lockLease,
} from './transaction-statements.ts'
import type { LeaseParams, LeaseState } from './transaction-statements.ts'

// `run.transaction`: the handler's own writes and the completion of the job commit together, or
// neither does. The lease is locked first, so no other worker can take the job meanwhile. Renewals
// and cancels pass this lock; recovery and forced cancels do not.

/**
 * The part of `MillTransaction` that runs SQL and produces work. Jobs that you enqueue with it are
 * committed or rolled back together with your own writes.
 */
export interface Transaction extends Producer {
  /**
   * Runs an SQL statement in the transaction. Use `$1`, `$2` and so on for `values`. The rows are
   * those of your driver. A `Date` from them keeps its microseconds when you pass it back.
   */
  query<Row = Record<string, unknown>>(
    text: string,
    values?: readonly unknown[],
  ): Promise<{ rows: Row[] }>
}

/** The `tx` of `run.transaction` and `mill.consume`. It can also cancel jobs and change schedules. */
export interface MillTransaction extends Transaction, TransactionProducer {}

/** In a transaction on a connection of the worker. */
export function ownTransaction<T>(
  run: RunTransaction,
  fn: (tx: MillTransaction) => Promise<T>,
  services: TransactionServices,
): Promise<T> {
  const { executor, pool } = services
  return settleInTransaction(run, services, (settle) =>
    pool.transaction(run, async (transaction, onSession) => {
      const runner = executor.borrow(transaction)
      const firstRunner = executor.borrow({
        query: (query) => transaction.query({ ...query, isPinned: true }),
      })
      const lastRunner = executor.borrow({
        query: (query) => transaction.query({ ...query, isPinned: true, isLast: true }),
      })

      async function lock(lease: LeaseParams): Promise<LeaseState> {
        const bound = { idle_ms: String(Math.ceil(run.leaseMs)) }
        if (executor.engine.isSingleConnection) onSession((await runner.run(defaultPlans, {}))[0])
        else if (executor.distribution === undefined) {
          const [row] = await firstRunner.run(boundAndLock, { ...lease, ...bound })
          onSession(row)
          return row?.state ?? 'missing'
        } else {
          // The session and the lease are on different servers.
          const [session] = await runner.run(boundTransaction, bound)
          onSession(session)
        }
        return (await runner.run(lockLease, lease))[0]?.state ?? 'missing'
      }

      return settle({ runner, lastRunner, lock }, () =>
        untilAborted(run.rollbackSignal, callWithTransaction(transaction, services, fn)),
      )
    }),
  )
}

/** Calls `fn` with a transaction that is on a connection of the worker. */
export async function callWithTransaction<T>(
  transaction: Queryable,
  services: Pick<TransactionServices, 'producerOn'>,
  fn: (tx: MillTransaction) => Promise<T>,
): Promise<T> {
  const producer = services.producerOn(transaction)
  // A call that reads a stream may depend on later statements, so those must not wait for it.
  let streams = 0
  function trackStream<R>(inputs: unknown, call: Promise<R>): Promise<R> {
    if (!(Symbol.asyncIterator in Object(inputs))) return call
    streams += 1
    return call.finally(() => (streams -= 1))
  }
  let lastStatement: Promise<unknown> = Promise.resolve()
  const nested = createNestedTransactions((send) => {
    const sent = streams > 0 ? lastStatement.then(send) : runSerially(transaction, send)
    lastStatement = sent.catch(() => undefined)
    return sent
  })
  const value = await fn({
    ...producer,
    enqueueMany: (kind, inputs, options) =>
      trackStream(inputs, producer.enqueueMany(kind, inputs, options)),
    publishMany: (stream, events) => trackStream(events, producer.publishMany(stream, events)),
    async query<Row>(sql: string, values: readonly unknown[] = []) {
      const rows = await nested.query(sql, (text) =>
        transaction.query({ name: USER_STATEMENT, text, values: valuesOf(values) }),
      )
      return { rows: rowsOf<Row>(rows) }
    },
  })
  await nested.finish()
  return value
}

/** The caller declares the row type of the statement. */
function rowsOf<Row>(rows: readonly unknown[]): Row[] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- see above
  return rows as Row[]
}

function valuesOf(values: readonly unknown[]): readonly Value[] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the driver encodes them
  return values.map(restoreTimes) as readonly Value[]
}
