import { untilAborted } from '../../core/async/wait.ts'
import type { Runner } from '../../database/connections/executor.ts'
import type { Queryable, Value } from '../../database/database.ts'
import { createBorrowedTransaction } from '../../database/drivers/borrowed/borrowed.ts'
import { USER_STATEMENT } from '../../database/drivers/errors/sqlstates.ts'
import { DatabaseError } from '../../errors.ts'
import type { Producer } from '../../jobs/enqueue/producer.ts'
import { createSavepointRewriter } from './nested-transactions.ts'
import { settleInTransaction } from './settle-in-transaction.ts'
import type { RunTransaction, TransactionServices } from './settle-in-transaction.ts'
import { openOn } from './transaction-source.ts'
import { boundAndLock, defaultPlans, lockLease, readCommitted } from './transaction-statements.ts'
import type { LeaseParams } from './transaction-statements.ts'

// `run.transaction`: the handler's own writes and the completion of the job commit together, or
// neither does. The lease is locked first, so no other worker can take the job meanwhile. Renewals
// and cancels pass this lock; recovery and forced cancels do not.

/**
 * The transaction that `run.transaction` passes to your function. Jobs that you enqueue with it are
 * committed or rolled back together with your own writes.
 */
export interface Transaction extends Producer {
  /** Runs an SQL statement in the transaction. Use `$1`, `$2` and so on for `values`. */
  query<Row = Record<string, unknown>>(
    text: string,
    values?: readonly unknown[],
  ): Promise<{ rows: Row[] }>
}

/** In a transaction on a connection of the worker. */
export function ownTransaction<T>(
  run: RunTransaction,
  fn: (tx: Transaction) => Promise<T>,
  services: TransactionServices,
): Promise<T> {
  const { executor, pool } = services
  return settleInTransaction(run, services, (settle) =>
    pool.transaction(run, async (transaction, onSession) => {
      const runner = await executor.borrow(transaction)
      const firstRunner = await executor.borrow({
        query: (query) => transaction.query({ ...query, isPinned: true }),
      })
      const lastRunner = await executor.borrow({
        query: (query) => transaction.query({ ...query, isPinned: true, isLast: true }),
      })

      async function lock(lease: LeaseParams): Promise<boolean> {
        if (executor.engine.isSingleConnection) {
          await runner.run(defaultPlans, {})
          return (await runner.run(lockLease, lease)).length > 0
        }
        const [row] = await firstRunner.run(boundAndLock, {
          ...lease,
          idle_ms: String(Math.ceil(run.leaseMs)),
        })
        if (row !== undefined) onSession(row)
        return row?.is_locked === true
      }

      return settle({ runner, lastRunner, lock }, () =>
        untilAborted(run.rollbackSignal, fn(transactionOn(transaction, services))),
      )
    }),
  )
}

/** In a transaction that the application's library opens. Only `fn` can end it. */
export function foreignTransaction<T>(
  run: RunTransaction,
  { db, fn }: { readonly db: unknown; readonly fn: (tx: unknown) => Promise<T> },
  services: TransactionServices,
): Promise<T> {
  return settleInTransaction(run, services, (settle) =>
    openOn(db, async (tx) => {
      const runner = await services.executor.borrow(
        createBorrowedTransaction(tx, services.executor.namespace),
      )
      // At a stricter level, a renewal of the lease would make the settlement fail.
      await runner.run(readCommitted, {})
      return settle({ runner, lock: (lease) => lockForeign(runner, lease) }, () => fn(tx))
    }),
  )
}

async function lockForeign(runner: Runner, lease: LeaseParams): Promise<boolean> {
  try {
    return (await runner.run(lockLease, lease)).length > 0
  } catch (error) {
    if (error instanceof DatabaseError && NO_MILLRACE.has(error.sqlstate)) return false
    throw error
  }
}

// Undefined table, invalid schema name: this database has no Millrace.
const NO_MILLRACE: ReadonlySet<string | null> = new Set(['42P01', '3F000'])

/** What `fn` gets if the transaction is on a connection of the worker. */
export function transactionOn(
  transaction: Queryable,
  services: Pick<TransactionServices, 'producerOn'>,
): Transaction {
  const toSavepoints = createSavepointRewriter()
  return {
    ...services.producerOn(transaction),
    async query<Row>(text: string, values: readonly unknown[] = []) {
      const query = { name: USER_STATEMENT, text: toSavepoints(text), values: valuesOf(values) }
      return { rows: rowsOf<Row>(await transaction.query(query)) }
    },
  }
}

/** The caller declares the row type of the statement. */
function rowsOf<Row>(rows: readonly unknown[]): Row[] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- see above
  return rows as Row[]
}

function valuesOf(values: readonly unknown[]): readonly Value[] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the driver encodes them
  return values as readonly Value[]
}
