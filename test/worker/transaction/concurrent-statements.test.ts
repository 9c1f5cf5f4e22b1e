// @module-tag slow
import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob, defineStream } from '../../../src/index.ts'
import type { Transaction } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'

const order = defineJob('order', { retry: { failures: 1 } })
const ship = defineJob('ship', { input: z.number().positive() })
const ledger = defineStream('ledger', { data: z.number().positive() })

type Insert = (n: number) => Promise<unknown>

/** Runs `fn` in `run.transaction`, and returns what was committed. */
async function commit(fn: (tx: Transaction, insert: Insert) => Promise<unknown>) {
  await using t = await setup()
  await t.sql.query('create table orders (n int)')
  const { id } = await t.mill.enqueue(order)
  await t.mill
    .worker()
    .handle(order, (_, run) =>
      run.transaction(async (tx) => {
        await fn(tx, (n) => tx.query(`insert into ${t.schema}.orders values ($1)`, [n]))
      }),
    )
    .start()
  const job = await t.mill.jobs.wait(id)
  const column = async (text: string) => (await t.sql.query({ text, rowMode: 'array' })).rows.flat()
  return {
    error: job.state === 'dead' ? job.error?.message : undefined,
    orders: await column('select n from orders order by n'),
    jobs: await column(`select payload from jobs where kind = 'ship' order by id`),
  }
}

test.each([
  ['begin', 'rollback'],
  ['savepoint part', 'rollback to part'],
])('"%s" and "%s" undo exactly the calls between them', async (begin, rollback) => {
  const result = await commit((tx, insert) =>
    Promise.all([
      tx.enqueue(ship, 1),
      tx.query(begin),
      tx.enqueue(ship, 2),
      insert(2),
      tx.query(rollback),
      insert(3),
    ]),
  )
  expect(result).toEqual({ orders: [3], jobs: [1] })
})

test('the commit waits for calls that are still in progress', async () => {
  const result = await commit(async (tx) => {
    void Promise.allSettled([1, 2, 3].map((n) => tx.enqueue(ship, n)))
  })
  expect(result).toEqual({ orders: [], jobs: [1, 2, 3] })
})

test.each([
  ['commit', { orders: [1, 2, 3] }],
  ['rollback', { orders: [], error: expect.stringContaining('concurrent nested transaction') }],
])('a %s of one of several concurrent helpers loses no write silently', async (end, expected) => {
  const result = await commit(async (tx, insert) => {
    async function helper(n: number, last: string): Promise<void> {
      await tx.query('begin')
      await insert(n)
      await tx.query(last)
    }
    await Promise.allSettled([helper(1, 'commit'), helper(2, end), helper(3, 'commit')])
    await helper(4, 'rollback')
  })
  expect(result).toEqual({ jobs: [], ...expected })
})

test('a helper can feed a stream that enqueueMany is reading', async () => {
  const result = await commit(async (tx) => {
    const inputs = new PassThrough({ objectMode: true })
    const enqueued = tx.enqueueMany(ship, inputs)
    await tx.query('begin; select; commit')
    inputs.end(1)
    await enqueued
  })
  expect(result).toEqual({ orders: [], jobs: [1] })
})

test.each([
  ['enqueueMany', (tx: Transaction) => tx.enqueueMany(ship, [1, -1])],
  ['publishMany', (tx: Transaction) => tx.publishMany(ledger, [{ data: -1 }])],
])('an invalid input of %s undoes no concurrent statement', async (_, call) => {
  const result = await commit(async (tx, insert) => {
    const rejected = call(tx).catch((error: unknown) => error)
    for (const n of [1, 2, 3]) await insert(n)
    expect(await rejected).toMatchObject({ name: 'InvalidInputError' })
  })
  expect(result).toEqual({ orders: [1, 2, 3], jobs: [] })
})
