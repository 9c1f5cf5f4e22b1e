import { PGlite } from '@electric-sql/pglite'
import { Pool } from 'pg'
import postgres from 'postgres'
import type { PoolClient } from 'pg'
import postgres3 from 'postgres-3'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'

async function transact(pool: Pool, work: (client: PoolClient) => Promise<unknown>): Promise<void> {
  const client = await pool.connect()
  try {
    await client.query('begin')
    await work(client)
    await client.query('commit')
  } catch (error) {
    await client.query('rollback')
    throw error
  } finally {
    client.release()
  }
}

const pool = new Pool({ connectionString: url })
await checkLibrary('pg', pool, {
  transact: (work) => transact(pool, work),
  insert: (tx, id) => tx.query('insert into orders values ($1)', [id]),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(pool),
  close: () => pool.end(),
})

const hidden = new Pool({ connectionString: url })
const own = {
  transaction: (
    work: (tx: { query(text: string, values: unknown[]): unknown }) => Promise<unknown>,
  ) => transact(hidden, (client) => work({ query: (text, values) => client.query(text, values) })),
}
await checkLibrary('raw query', own, {
  roundTrips: 6,
  transact: (work) => own.transaction(work),
  insert: (tx, id) => tx.query('insert into orders values ($1)', [id]),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(hidden),
  close: () => hidden.end(),
})

const sql3 = postgres3(url, { transform: postgres3.camel })
await checkLibrary('postgres.js 3', sql3, {
  roundTrips: 6,
  remembersErrors: true,
  transact: (work) => sql3.begin(work),
  nest: (tx, work) => tx.savepoint(work),
  insert: (tx, id) => tx`insert into orders values (${id})`,
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(sql3),
  close: () => sql3.end(),
})

const sql4 = postgres(url)
await checkLibrary('postgres.js 4', sql4, {
  remembersErrors: true,
  transact: (work) => sql4.begin(work),
  nest: (tx, work) => tx.savepoint(work),
  insert: (tx, id) => tx`insert into orders values (${id})`,
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(sql4),
  close: () => sql4.end(),
})

const embedded = new PGlite()
await checkLibrary('PGlite', embedded, {
  embedded,
  transact: (work) => embedded.transaction(work),
  insert: (tx, id) => tx.query('insert into orders values ($1)', [id]),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(embedded),
  close: () => embedded.close(),
})
