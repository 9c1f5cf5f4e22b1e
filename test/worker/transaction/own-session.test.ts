// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, defineStream, open, typed } from '../../../src/index.ts'
import type { Mill, Transaction } from '../../../src/index.ts'
import { effects } from '../../support/effects.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const report = defineJob('report', { retry: { failures: 1 } })
const workflow = defineJob('workflow')
const orders = defineStream('orders', { data: typed<number>() })

async function settingsIn(mill: Mill): Promise<readonly unknown[]> {
  const seen: unknown[] = []
  const read = async (tx: Transaction): Promise<void> => {
    const { rows } = await tx.query(
      `select name from pg_settings where (name like 'enable%' or name = 'jit') and setting <> boot_val`,
    )
    seen.push(rows)
  }
  await mill
    .worker()
    .handle(report, async (_input, run) => {
      await run.transaction(read)
    })
    .handle(workflow, (_input, run) => run.transaction('step', read))
    .start()
  await mill.jobs.wait((await mill.enqueue(report)).id)
  await mill.jobs.wait((await mill.enqueue(workflow)).id)
  await mill.publish(orders, 1)
  const stop = new AbortController()
  const consuming = mill.consume(orders, { as: 'books', signal: stop.signal }, (_events, tx) =>
    read(tx),
  )
  await until(() => seen.length === 3)
  stop.abort()
  await consuming
  return seen
}

test("the application's SQL runs without the planner settings of Millrace", async () => {
  await using bench = await setup()
  await using embedded = await open()
  expect(await settingsIn(bench.mill)).toEqual([[], [], []])
  expect(await settingsIn(embedded)).toEqual([[], [], []])
})

test('a commit that is sent with the completion is a rollback if the lease is gone', async () => {
  await using bench = await setup()
  const { mill, schema } = bench
  const done = await effects(bench)
  const errors: unknown[] = []
  const worker = mill.worker().handle(report, (_input, run) =>
    run
      .transaction(async (tx) => {
        await tx.query(done.insert, [run.id, run.number])
        // No other session could delete it: this transaction has locked it.
        await tx.query(`delete from ${schema}.leases`)
      })
      .catch((error: unknown) => void errors.push(error)),
  )
  await mill.enqueue(report)
  await worker.start()
  await until(() => errors.length)
  expect(errors).toMatchObject([{ code: 'LEASE_LOST' }])
  expect(await done.runs()).toEqual([])
})

test.each([
  { texts: ['begin', 'INSERT', 'commit'], rows: 1 },
  { texts: ['START TRANSACTION;', 'INSERT', ' end work ; '], rows: 1 },
  { texts: ['begin; INSERT; commit;'], rows: 1 },
  { texts: ['INSERT', 'begin', 'INSERT', 'rollback'], rows: 1 },
  { texts: ['begin', 'INSERT', 'begin', 'INSERT', 'abort', 'rollback'], rows: 0 },
  { texts: ['savepoint own', 'INSERT', 'rollback to own', 'do $$ begin null; end $$'], rows: 0 },
  {
    texts: ['create function pg_temp.one() returns int begin atomic select 1; end', 'INSERT'],
    rows: 1,
  },
])('$texts stay inside the transaction of the run', async ({ texts, rows }) => {
  await using bench = await setup()
  const { mill, schema, sql } = bench
  await sql.query(`create table ${schema}.notes (n int)`)
  const count = async () => (await sql.query(`select from ${schema}.notes`)).rowCount
  const worker = mill.worker().handle(report, (_input, run) =>
    run.transaction(async (tx) => {
      for (const text of texts)
        await tx.query(text.replace('INSERT', `insert into ${schema}.notes values (1)`))
      expect(await count()).toBe(0)
    }),
  )
  await worker.start()
  expect(await mill.jobs.wait((await mill.enqueue(report)).id)).toMatchObject({
    state: 'completed',
  })
  expect(await count()).toBe(rows)
})

test.each([
  ['commit', 'Return to commit it'],
  ['select 1; ROLLBACK', 'Return to commit it'],
  ['select from missing', 'Check the names in your statement'],
])('%s fails the run with advice that fits', async (text, advice) => {
  await using bench = await setup()
  const errors: unknown[] = []
  const worker = bench.mill.worker().handle(report, async (_input, run) => {
    await run.transaction((tx) => tx.query(text)).catch((error: unknown) => errors.push(error))
  })
  await bench.mill.enqueue(report)
  await worker.start()
  await until(() => errors.length)
  expect(String(errors[0])).toContain(advice)
})
