import { PGlite } from '@electric-sql/pglite'
import { drizzle as onPg } from 'drizzle-orm/node-postgres'
import { integer, pgTable } from 'drizzle-orm/pg-core'
import { drizzle as onPglite } from 'drizzle-orm/pglite'
import { drizzle as onPostgresJs } from 'drizzle-orm/postgres-js'
import { drizzle as drizzle1 } from 'drizzle-orm-1/node-postgres'
import postgres3 from 'postgres-3'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'

const orders = pgTable('orders', { id: integer() })

const pg = onPg(url, { schema: { orders } })
await checkLibrary('Drizzle on pg', pg, {
  transact: (work) => pg.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.insert(orders).values({ id }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(pg),
  close: () => pg.$client.end(),
})

const one = drizzle1(url)
await checkLibrary('Drizzle 1 on pg', one, {
  transact: (work) => one.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.execute(`insert into orders values (${id})`),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(one),
  close: () => one.$client.end(),
})

const js = onPostgresJs(url)
await checkLibrary('Drizzle on postgres.js 4', js, {
  remembersErrors: true,
  transact: (work) => js.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.insert(orders).values({ id }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(js),
  close: () => js.$client.end(),
})

// @ts-expect-error Drizzle has the types of the package named postgres, which is version 4 here
const js3 = onPostgresJs({ client: postgres3(url) })
await checkLibrary('Drizzle on postgres.js 3', js3, {
  roundTrips: 6,
  remembersErrors: true,
  transact: (work) => js3.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.insert(orders).values({ id }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(js3),
  close: () => js3.$client.end(),
})

const embedded = new PGlite()
const lite = onPglite({ client: embedded })
await checkLibrary('Drizzle on PGlite', lite, {
  embedded,
  transact: (work) => lite.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.insert(orders).values({ id }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(lite),
  close: () => embedded.close(),
})
