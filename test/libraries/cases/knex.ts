import knex from 'knex'
import { knexSnakeCaseMappers, Model } from 'objection'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'
import { checkBusyPool } from '../checks/limit-checks.ts'

const db = knex({ client: 'pg', connection: url })
await checkLibrary('Knex', db, {
  transact: (work) => db.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx('orders').insert({ id }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(db),
  close: () => db.destroy(),
})

class Order extends Model {
  static tableName = 'orders'
  declare id: number
}
Order.knex(knex({ client: 'pg', connection: url, ...knexSnakeCaseMappers() }))
await checkLibrary('Objection', Order, {
  transact: (work) => Order.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => Order.query(tx).insert({ id }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(Order),
  close: () => Order.knex().destroy(),
})

const small = knex({
  client: 'pg',
  connection: url,
  pool: { min: 0, max: 1 },
  acquireConnectionTimeout: 200,
})
await checkBusyPool(small, (work) => small.transaction(work))
await small.destroy()
