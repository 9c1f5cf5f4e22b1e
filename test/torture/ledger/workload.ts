import { setTimeout as pause } from 'node:timers/promises'
import { between, seededRandom } from '../random.ts'
import type { Application } from '../workflows/application.ts'
import { isDrained } from '../workflows/evidence.ts'
import { ACCOUNT_TABLES, closeAccounts, openAccounts } from './accounts.ts'
import { readLedger } from './evidence.ts'
import type { Ledger } from './evidence.ts'
import { createOperator } from './operator.ts'
import { randomOrder } from './order-plan.ts'
import { hookedOrder, hooklessOrder } from './order-workflow.ts'
import { SERVICE_TABLES } from './services.ts'

/** Orders, accounts and their operator. The processes of the storm do the work. */
export interface LedgerWorkload {
  run(load: Load): Promise<void>
  /** Retries and closes what is left. Returns whether all jobs have ended permanently. */
  settle(): Promise<boolean>
  read(): Promise<Ledger>
}

interface Load {
  readonly durationMs: number
  readonly perSecond: number
}

const ADD_DEPOSIT = `
update senders set total = total + 1 where name = (select name from senders order by total limit 1 for update skip locked)`

export async function createLedgerWorkload(
  { mill, pool }: Pick<Application, 'mill' | 'pool'>,
  seed: number,
): Promise<LedgerWorkload> {
  const application = { mill, pool, random: seededRandom(seed) }
  // The operator has its own sequence, so that a seed always gives the same orders.
  const operatorRandom = seededRandom(~seed)
  const operator = createOperator({ mill, pool, random: operatorRandom })
  const placed: number[] = []
  await pool.query(`${SERVICE_TABLES}; ${ACCOUNT_TABLES}`)
  await openAccounts(application)

  async function placeOrder(): Promise<void> {
    const order = randomOrder(application.random, placed.length)
    if (application.random() < 0.6) await mill.enqueue(hookedOrder, order)
    else await mill.enqueue(hooklessOrder, order)
    placed.push(order.number)
    await pool.query(ADD_DEPOSIT)
  }

  return {
    async run({ durationMs, perSecond }) {
      const end = performance.now() + durationMs
      async function repeat(work: () => Promise<unknown>, intervalMs: number): Promise<void> {
        while (performance.now() < end) await Promise.all([work(), pause(intervalMs)])
      }
      // Actions overlap, so that one that waits for a lock does not hold up the others.
      const actions = Array.from({ length: (durationMs / 1_500) * perSecond }, () =>
        pause(between(operatorRandom, 0, durationMs)).then(operator.interfere),
      )
      await Promise.all([
        repeat(placeOrder, 1_000 / perSecond),
        ...actions,
        repeat(operator.retryUnsettled, 1_000),
      ])
    },
    async settle() {
      await closeAccounts(application)
      // In this order: a job that dies between the two is still found.
      const isIdle = await isDrained(pool)
      return !(await operator.retryUnsettled()) && isIdle
    },
    read: () => readLedger(pool, { placed, operations: operator.events }),
  }
}
