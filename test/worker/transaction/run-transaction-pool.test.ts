import { Pool } from 'pg'
import type { PoolClient } from 'pg'
import { expect, test } from 'vitest'
import { createBorrowedTransaction } from '../../../src/database/drivers/borrowed/borrowed.ts'
import { inPoolTransaction } from '../../../src/database/drivers/borrowed/pool-transaction.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bookOnce } from '../../support/booking.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { manualSetup } from '../../support/mill.ts'

async function poolOfOne(): Promise<Pool & AsyncDisposable> {
  const pool = new Pool({ connectionString: await databaseOfFile(), max: 1, idleTimeoutMillis: 0 })
  return Object.assign(pool, { [Symbol.asyncDispose]: () => pool.end() })
}

const failed = { runs: [], job: { state: 'pending', failures: 1 } }

test.each([
  ['commits, and returns the client', 'select 1', { runs: [1], job: { state: 'completed' } }, 1],
  ['rolls back after an error, and returns the client', 'select 1 / 0', failed, 1],
  [
    'drops a client whose connection is lost',
    'select pg_terminate_backend(pg_backend_pid())',
    failed,
    0,
  ],
])('run.transaction on a pg pool %s', async (_what, last, expected, clients) => {
  await using bench = await manualSetup()
  await using pool = await poolOfOne()
  const booked = await bookOnce(bench, (run, done) =>
    run.transaction(pool, async (client) => {
      await client.query(done.insert, [run.id, run.number])
      await client.query(last)
    }),
  )
  expect(booked).toMatchObject(expected)
  expect([pool.totalCount, pool.idleCount]).toEqual([clients, clients])
})

test('a commit to which the server responds with a rollback is an error', async () => {
  await using pool = await poolOfOne()
  const swallowed = inPoolTransaction(pool, (client) =>
    Object(client).query('select 1 / 0').catch(String),
  )
  await expect(swallowed).rejects.toThrow('was rolled back')
})

test('a late call on a transaction of Drizzle does not write in the next transaction of its client', async () => {
  await using pool = await poolOfOne()
  const client: PoolClient = await pool.connect()
  const tx = { execute: String, rollback: String, dialect: {}, session: { client } }
  const borrowed = createBorrowedTransaction(tx, createNamespace())
  client.release()
  const late = inPoolTransaction(pool, () =>
    borrowed.query({ name: 'late', text: 'select 1', values: [] }),
  )
  await expect(late).rejects.toThrow('its transaction has ended')
})
