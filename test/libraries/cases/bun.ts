/// <reference types="bun-types" />
import assert from 'node:assert/strict'
import { SQL } from 'bun'
import { drizzle } from 'drizzle-orm/bun-sql'
import { integer, pgTable } from 'drizzle-orm/pg-core'
import { drizzle as drizzle1 } from 'drizzle-orm-1/bun-sql'
import { open } from 'millrace'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'

for (const prepare of [true, false]) {
  const sql = new SQL(url, { prepare })
  await checkLibrary(`Bun with prepare: ${prepare}`, sql, {
    transact: (work) => sql.begin(work),
    nest: (tx, work) => tx.savepoint(work),
    insert: (tx, id) => tx`insert into orders values (${id})`,
    inside: (mill, tx) => mill.in(tx),
    // @ts-expect-error not a transaction
    whole: (mill) => mill.in(sql),
    close: () => sql.close(),
  })
}

const orders = pgTable('orders', { id: integer() })
const db = drizzle(url)
await checkLibrary('Drizzle on Bun', db, {
  transact: (work) => db.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.insert(orders).values({ id }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(db),
  close: () => db.$client.close(),
})

const db1 = drizzle1(url)
await checkLibrary('Drizzle 1 on Bun', db1, {
  transact: (work) => db1.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.execute(`insert into orders values (${id})`),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(db1),
  close: () => db1.$client.close(),
})

await assert.rejects(open(new SQL(url)), /Bun's SQL client\. Pass its URL/)

await using mill = await open(url, { migrate: 'auto', logger: false })
await using sqlite = new SQL('sqlite://:memory:')
await assert.rejects(
  sqlite.begin(async (tx) => mill.in(tx)),
  /no supported PostgreSQL connection in this transaction of Bun/,
)
