import { currentHandler } from '../../core/run-scope.ts'
import { createRefuse } from '../../core/warn.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { createBorrowedTransaction } from '../../database/drivers/borrowed/borrowed.ts'
import { isWholeDatabase } from '../../database/drivers/borrowed/whole-database.ts'
import { isTransactionHost } from '../../database/drivers/libraries/nestjs-cls.ts'
import { DatabaseError } from '../../errors.ts'
import { createIsolation } from './isolation.ts'
import type { Isolation } from './isolation.ts'
import { settleInTransaction } from './settle-in-transaction.ts'
import type { RunTransaction, TransactionServices } from './settle-in-transaction.ts'
import { openOn } from './transaction-source.ts'
import { checkAndLock } from './transaction-statements.ts'
import type { LeaseParams, LeaseState, LockRow } from './transaction-statements.ts'

/**
 * `run.transaction(db, fn)`: the application's library opens the transaction, and only `fn` can end it.
 *
 * It must be READ COMMITTED, or a renewal of the lease would make the settlement fail. That is nearly always the default,
 * so the statement that locks the lease only checks the level. After that statement the level cannot be changed. If it is
 * wrong, the transaction is rolled back before `fn` is called, and opened again. From then on the worker enforces the level first.
 *
 * The application's own `{ transaction(fn) }` may not expect a second call, so there the level is always enforced first.
 */
export interface ForeignTransactions {
  run<T>(run: RunTransaction, db: unknown, fn: (tx: unknown) => Promise<T>): Promise<T>
}

export function createForeignTransactions(services: TransactionServices): ForeignTransactions {
  const { executor } = services
  // Not for each database object, because an application may create one for each job.
  let hasSeenOtherLevel = false
  // Objects of known libraries that have opened a real transaction. The server need not confirm their later ones.
  const verified = new WeakSet<object>()
  const refuse = createRefuse(executor)
  const isolations = new Map<string, Isolation>()

  function isolationOfKind(): Isolation {
    const handled = currentHandler()
    const kind = handled?.kind.name ?? ''
    const isolation = isolations.get(kind) ?? createIsolation(refuse, handled)
    isolations.set(kind, isolation)
    return isolation
  }

  async function transact<T>(
    run: RunTransaction,
    db: unknown,
    fn: (tx: unknown) => Promise<T>,
  ): Promise<T> {
    const isKnown = isTransactionHost(db) || isWholeDatabase(db)
    const setsLevel = hasSeenOtherLevel || !isKnown
    const isolation = isolationOfKind()
    const [, stepTimeout] = run.timeouts
    // A library may wrap the error, so its class would not tell.
    const attempt = { hasOtherLevel: false }
    let role: string | undefined

    async function lock(runner: Runner, lease: LeaseParams): Promise<LeaseState> {
      if (setsLevel) await isolation.enforce(runner)
      const row = await tryLock(runner, lease)
      role = row?.role
      if (row === undefined || row.outcome === 'missing') return 'missing'
      if (row.outcome !== 'locked' && row.outcome !== 'cancelled') {
        attempt.hasOtherLevel = true
        throw new Error('run.transaction() needs the isolation level READ COMMITTED')
      }
      if (isKnown) verified.add(Object(db))
      return row.outcome
    }

    try {
      return await settleInTransaction<T>(run, services, (settle) => {
        async function work(tx: unknown): Promise<T> {
          const isOpen = verified.has(Object(db))
          const runner = executor.borrow(
            createBorrowedTransaction(tx, executor.namespace, {
              isOpen,
              distribution: executor.distribution,
            }),
          )
          return settle({ runner, lock: (lease) => lock(runner, lease), role: () => role }, () =>
            fn(tx),
          )
        }
        return openOn(db, work, stepTimeout?.ms)
      })
    } catch (error) {
      if (setsLevel || !attempt.hasOtherLevel) throw error
      hasSeenOtherLevel = true
      return transact(run, db, fn)
    }
  }

  return { run: transact }
}

async function tryLock(runner: Runner, lease: LeaseParams): Promise<LockRow | undefined> {
  try {
    const [row] = await runner.run(checkAndLock, lease)
    return row
  } catch (error) {
    if (error instanceof DatabaseError && NO_MILLRACE.has(error.sqlstate)) return undefined
    throw error
  }
}

// Undefined table, schema or function: this database has no Millrace.
const NO_MILLRACE: ReadonlySet<string | null> = new Set(['42P01', '3F000', '42883'])
