import { untilAborted } from '../../core/async/wait.ts'
import { createRefuse, createWarn } from '../../core/warn.ts'
import { createBorrowedTransaction } from '../../database/drivers/borrowed/borrowed.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { createConsumerGate } from './consumer-gate.ts'
import type { ConsumerGate } from './consumer-gate.ts'
import { withIdleTimeout } from './idle-timeout.ts'
import { createIsolation } from './isolation.ts'
import type { Isolation } from './isolation.ts'
import { callWithTransaction } from './run-transaction.ts'
import type { TransactionServices } from './settle-in-transaction.ts'
import { createTransactionPool } from './transaction-pool.ts'
import type { TransactionBounds, TransactionPool } from './transaction-pool.ts'
import { openOn } from './transaction-source.ts'
import { boundTransaction, defaultPlans } from './transaction-statements.ts'

/**
 * Opens the transactions of `mill.consume`, one for each batch of events, like those of
 * `run.transaction`: on a connection of Millrace, or by the application's library. The caller moves
 * the offset in them, which makes the effects happen exactly once.
 */
export interface BatchTransactions {
  /** `source` opens them. Undefined: they are on a connection of Millrace. */
  of(source: unknown, stream: string): OpenBatch
  close(): Promise<void>
}

export interface OpenBatch {
  run(
    bounds: TransactionBounds,
    work: (tx: unknown, runner: Runner) => Promise<void>,
  ): Promise<void>
  readonly isForeign: boolean
}

export function createBatchTransactions(
  services: Pick<TransactionServices, 'executor' | 'producerOn'>,
): BatchTransactions {
  const { executor } = services
  const pool = createTransactionPool(executor)
  const warn = createWarn(executor)
  return {
    of(source, stream) {
      const batch =
        source === undefined
          ? withGate(ownBatch(pool, services), executor)
          : foreignBatch(source, executor, createIsolation(createRefuse(executor)))
      if (!batch.isForeign && !executor.engine.isSingleConnection) return batch
      // No server ends these transactions, so a long batch may still commit.
      const text = `a batch of stream "${stream}" has run for a whole lease, and blocks its consumer. Give its requests a timeout, or pass a longer lease.`
      const run: OpenBatch['run'] = (bounds, work) =>
        batch.run(bounds, (tx, runner) => {
          const cancelTimer = executor.clock.after(bounds.leaseMs, () => warn(text, { stream }))
          return work(tx, runner).finally(cancelTimer)
        })
      return { ...batch, run }
    },
    close: pool.close,
  }
}

// By the sessions that the members of a database share.
const gates = new WeakMap<object, ConsumerGate>()

/** Only a member of a fleet needs it, and only if nothing else limits its connections. */
function withGate(batch: OpenBatch, executor: TransactionServices['executor']): OpenBatch {
  const { clock, budget, engine, sharedSessions } = executor
  const { member } = executor.origin
  if (member === undefined || budget.max !== null || engine.isSingleConnection) return batch
  const gate = gates.get(sharedSessions) ?? createConsumerGate()
  gates.set(sharedSessions, gate)
  return {
    ...batch,
    run: (bounds, work) =>
      gate({ member, clock, signal: bounds.stop ?? bounds.rollbackSignal }, () =>
        batch.run(bounds, work),
      ),
  }
}

function ownBatch(
  pool: TransactionPool,
  services: Pick<TransactionServices, 'executor' | 'producerOn'>,
): OpenBatch {
  const { executor } = services
  return {
    isForeign: false,
    run: (bounds, work) =>
      pool.transaction(bounds, (opened, onSession) => {
        const { isSingleConnection } = executor.engine
        return isSingleConnection ? runOn(opened) : withIdleTimeout(opened, bounds.leaseMs, runOn)

        async function runOn(transaction: typeof opened): Promise<void> {
          const runner = executor.borrow(transaction)
          const [session] = isSingleConnection
            ? await runner.run(defaultPlans, {})
            : await runner.run(boundTransaction, { idle_ms: String(Math.ceil(bounds.leaseMs)) })
          onSession(session)
          await executor.synchronizeClock(runner)
          await untilAborted(
            bounds.rollbackSignal,
            callWithTransaction(transaction, services, (tx) => work(tx, runner)),
          )
        }
      }),
  }
}

function foreignBatch(
  source: unknown,
  executor: TransactionServices['executor'],
  isolation: Isolation,
): OpenBatch {
  return {
    isForeign: true,
    async run(_bounds, work) {
      await openOn(source, async (tx) => {
        const runner = executor.borrow(createBorrowedTransaction(tx, executor.namespace, executor))
        // The statement that moves the offset must see what was committed before it, whatever the
        // default level is.
        await isolation.enforce(runner)
        await executor.synchronizeClock(runner)
        await work(tx, runner)
      })
    },
  }
}
