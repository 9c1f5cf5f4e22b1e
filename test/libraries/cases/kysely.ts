import { CamelCasePlugin, Kysely, ParseJSONResultsPlugin, PostgresDialect } from 'kysely'
import type { Dialect } from 'kysely'
import { PostgresJSDialect } from 'kysely-postgres-js'
import { Pool } from 'pg'
import postgres from 'postgres'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'

function connect(
  dialect: Dialect = new PostgresDialect({ pool: new Pool({ connectionString: url }) }),
): Kysely<{ orders: { id: number } }> {
  return new Kysely({ dialect, plugins: [new CamelCasePlugin(), new ParseJSONResultsPlugin()] })
}

const pg = connect()
await checkLibrary('Kysely on pg', pg, {
  transact: (work) => pg.transaction().execute(work),
  insert: (tx, id) => tx.insertInto('orders').values({ id }).execute(),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(pg),
  close: () => pg.destroy(),
})

const js = connect(new PostgresJSDialect({ postgres: postgres(url) }))
await checkLibrary('Kysely on postgres.js', js, {
  transact: (work) => js.transaction().execute(work),
  insert: (tx, id) => tx.insertInto('orders').values({ id }).execute(),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(js),
  close: () => js.destroy(),
})

const manual = connect()
await checkLibrary('Kysely with startTransaction()', manual, {
  transact: async (work) => {
    const trx = await manual.startTransaction().execute()
    try {
      await work(trx)
      await trx.commit().execute()
    } catch (error) {
      await trx.rollback().execute()
      throw error
    }
  },
  insert: (tx, id) => tx.insertInto('orders').values({ id }).execute(),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(manual),
  close: () => manual.destroy(),
})
