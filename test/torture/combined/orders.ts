import { defineJob, defineStream, open } from 'millrace'
import type { Transaction } from 'millrace'
import { z } from 'zod'
import type { Operator } from './operator.ts'

const number = z.number().positive()
const ship = defineJob('ship', { input: number })
const ledger = defineStream('ledger', { data: number })
const [nested, overlapping, waiting] = [kindOf('nested'), kindOf('overlapping'), kindOf('waiting')]

function kindOf(name: string) {
  return defineJob(name, { retry: { failures: 1 }, lease: '10m' })
}

/** Makes concurrent calls around savepoints, and closes the client while a handler and a consumer use it. */
export async function bookOrders({ pool, log, until }: Operator, schema: string): Promise<void> {
  await using mill = await open(pool, { schema, migrate: 'auto', logger: false })
  await pool.query(`create table ${schema}.orders (n int)`)
  const insert = (tx: Transaction, n: number) =>
    tx.query(`insert into ${schema}.orders values ($1)`, [n])

  async function bookNested(tx: Transaction): Promise<void> {
    await Promise.all([
      tx.enqueue(ship, 2),
      tx.query('begin'),
      tx.enqueue(ship, 99),
      tx.query('rollback'),
    ])
    const invalid = Promise.allSettled([
      tx.publishMany(ledger, [{ data: -1 }]),
      tx.enqueueMany(ship, [-1]),
    ])
    for (const n of [1, 2, 3, 4, 5, 6]) await insert(tx, n)
    await invalid
  }

  async function bookOverlapping(tx: Transaction): Promise<void> {
    const helpers = ['commit', 'rollback'].map(async (end) => {
      await tx.query('begin')
      await insert(tx, 99)
      await tx.query(end)
    })
    await Promise.allSettled(helpers)
  }

  const unserved = await mill.enqueue(ship, 1)
  let waiters = 0
  async function waitForClose(): Promise<void> {
    waiters += 1
    await mill.jobs.wait(unserved.id)
  }
  await mill
    .worker()
    .handle(nested, (_, run) => run.transaction(bookNested))
    .handle(overlapping, (_, run) => run.transaction(bookOverlapping))
    .handle(waiting, waitForClose)
    .start()
  for (const kind of [nested, overlapping]) await mill.jobs.wait((await mill.enqueue(kind)).id)
  await mill.enqueue(waiting)
  await mill.publish(ledger, 1)
  const consumed = mill.consume(
    ledger,
    { as: 'shipping', lease: '10m', transaction: pool },
    async (_, tx) => {
      await waitForClose().catch(() => mill.in(tx).enqueue(ship, 3))
    },
  )
  await until(() => waiters === 2)
  await Promise.allSettled([consumed, mill.close()])

  for (const [expected, text] of Object.entries({
    '1,2,3,4,5,6': `select n from ${schema}.orders order by n`,
    '1,2,3': `select payload::text from ${schema}.jobs where kind = 'ship' order by 1`,
    'completed,dead,pending': `select state from ${schema}.all_jobs where kind <> 'ship' order by kind`,
  })) {
    const { rows } = await pool.query({ text, rowMode: 'array' })
    log.emit({ what: 'booked', actual: rows.join(), expected })
  }
}
