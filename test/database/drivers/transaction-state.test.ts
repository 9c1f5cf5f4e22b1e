import { setImmediate as nextTurn } from 'node:timers/promises'
import type { PGlite } from '@electric-sql/pglite'
import { Pool } from 'pg'
import type { PoolClient } from 'pg'
import postgres from 'postgres'
import type { Sql } from 'postgres'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { Queryable } from '../../../src/database/database.ts'
import { createBorrowedTransaction } from '../../../src/database/drivers/borrowed/borrowed.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { freshDatabase, type FreshDatabase } from '../../support/database.ts'
import { startPglite } from '../../support/pglite.ts'
import { postgres3 } from '../../support/postgres-3.ts'
import { runSql } from '../../support/sql.ts'
import { failure, query } from './fixture.ts'

let database: FreshDatabase
let pool: Pool
let pglite: PGlite
let client: PoolClient

beforeAll(async () => {
  database = await freshDatabase()
  pool = new Pool({ connectionString: database.url, max: 2 }).on('error', () => undefined)
  pglite = await startPglite()
  const tables = `create schema millrace; create table millrace.jobs ();
    create table taken (id int4 primary key)`
  await Promise.all([runSql(database.url, tables), pglite.exec(tables)])
  client = await pool.connect()
})
beforeEach(async () => {
  await Promise.all([runSql(database.url, 'delete from taken'), pglite.exec('delete from taken')])
})
afterAll(async () => {
  client.release()
  await Promise.all([pool.end(), pglite.close()])
  await database.drop()
})

const borrow = (tx: unknown): Queryable => createBorrowedTransaction(tx, createNamespace())
const insert = (id: number) => query('insert into taken (id) values ($1::int4)', [id], 'take')
const ended =
  /statement take was not sent: its transaction has ended, or none was started\..*or use mill\.enqueue/

interface Querying {
  query(text: string, values?: unknown[]): Promise<{ rows: unknown[] }>
}

/** An object of the caller's own, which records the SQL that it runs. */
function createRecordingClient(inner: Querying): Querying & { readonly texts: string[] } {
  const texts: string[] = []
  return {
    texts,
    query(text, values) {
      texts.push(text)
      return inner.query(text, values)
    },
  }
}

describe.each([
  ['a server', (): Querying => client, () => runSql(database.url, 'select id from taken')],
  [
    'an embedded database',
    (): Querying => pglite,
    async () => (await pglite.query('select id from taken')).rows,
  ],
])(
  "for the caller's own object the server knows the transaction state, on %s",
  (_target, inner, ids) => {
    test('outside of a transaction a write is rejected', async () => {
      expect(
        (await failure(borrow(createRecordingClient(inner())).query(insert(1)))).message,
      ).toMatch(ended)
      expect(await ids()).toEqual([])
    })

    test('a transaction may begin after the object was passed, and another one after its end', async () => {
      const own = createRecordingClient(inner())
      const borrowed = borrow(own)
      await own.query('begin')
      await borrowed.query(insert(1))
      await own.query('commit')
      borrowed.onCallStart?.()
      expect((await failure(borrowed.query(insert(2)))).message).toMatch(ended)
      await own.query('begin')
      await borrowed.query(insert(3))
      await own.query('rollback')
      expect(await ids()).toEqual([{ id: 1 }])
    })

    test('the state is queried once per call, and not if the call begins with a savepoint', async () => {
      const own = createRecordingClient(inner())
      await own.query('begin')
      const borrowed = borrow(own)
      await borrowed.query(insert(1))
      await borrowed.query(insert(2))
      borrowed.onCallStart?.()
      await borrowed.query(query('savepoint ours'))
      await borrowed.query(insert(3))
      await own.query('rollback')
      expect(own.texts.filter((text) => text.startsWith('lock'))).toHaveLength(1)
    })
  },
)

test('a client of pg 8.23 knows its state, so no query is needed', async ({ skip }) => {
  skip(!('getTransactionStatus' in client), 'an older pg is installed')
  const texts: string[] = []
  const modern = {
    getTransactionStatus: () => client.getTransactionStatus(),
    query: (text: string, values: unknown[]) => (texts.push(text), client.query(text, values)),
  }
  await client.query('begin')
  await borrow(modern).query(insert(1))
  await client.query('rollback')
  expect(texts).toEqual([insert(1).text])
})

test('the connection of an older pg client knows its state after the first statement', async () => {
  // The shape of pg 8.13.
  const older = Object.assign(createRecordingClient(client), { connection: client.connection })
  const borrowed = borrow(older)
  for (const id of [1, 2]) {
    await client.query('begin')
    await borrowed.query(insert(id))
    await client.query('commit')
    expect((await failure(borrowed.query(insert(3)))).message).toMatch(ended)
  }
  expect(older.texts).toEqual([insert(1).text, insert(2).text])
})

describe.each([
  ['4', async () => postgres],
  ['3.4', postgres3],
])('postgres.js %s', (_version, library) => {
  let sql: Sql

  beforeAll(async () => {
    const create: (url: string, options: object) => Sql = await library()
    sql = create(database.url, { max: 1 })
  })
  afterAll(() => sql.end())

  test('a transaction that has ended is rejected, whether it was used before or not', async () => {
    let kept: unknown
    const borrowed = await sql.begin(async (tx) => {
      kept = tx
      const inside = borrow(tx)
      await inside.query(insert(1))
      return { inside }
    })
    expect((await failure(borrowed.inside.query(insert(2)))).message).toMatch(ended)
    expect((await failure(borrow(kept).query(insert(3)))).message).toMatch(ended)
    await sql.begin(async (tx) => void (kept = tx))
    // A call validates its input first, and comes later than `mill.in()`.
    const late = borrow(kept)
    await nextTurn()
    expect((await failure(late.query(insert(4)))).message).toMatch(ended)
    expect(await runSql(database.url, 'select id from taken')).toEqual([{ id: 1 }])
  })

  test('a savepoint and many concurrent statements belong to the transaction', async () => {
    await sql.begin((tx) =>
      tx.savepoint(async (inner) => {
        const ids = Array.from({ length: 300 }, (_each, index) => index)
        await Promise.all(ids.map((id) => borrow(inner).query(insert(id))))
      }),
    )
    expect(await runSql(database.url, 'select count(*)::int4 as n from taken')).toEqual([
      { n: 300 },
    ])
  })
})

const runner = (state: object): Querying =>
  Object.assign(createRecordingClient(client), {
    startTransaction() {},
    isReleased: false,
    ...state,
  })

describe('a runner of TypeORM 1.1', () => {
  test('reports that its transaction is open, or that it was released', async () => {
    const open = runner({ isTransactionActive: true })
    await client.query('begin')
    await borrow({ query: open.query, queryRunner: open }).query(insert(1))
    await client.query('rollback')
    expect(open).toMatchObject({ texts: [insert(1).text] })
    const released = borrow(runner({ isTransactionActive: false, isReleased: true }))
    expect((await failure(released.query(insert(2)))).message).toMatch(ended)
  })

  test('returns rows and their count for an update, which is understood', async () => {
    const borrowed = borrow({
      ...runner({ isTransactionActive: true }),
      query: async () => [[{ id: 1 }], 1],
    })
    expect(await borrowed.query(query('update'))).toEqual([{ id: 1 }])
  })
})
