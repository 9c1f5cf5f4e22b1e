import { callMethod, hasMethod, property } from '../property.ts'
import { knex } from './knex.ts'
import { kysely } from './kysely.ts'
import type { Library } from './library.ts'

/** Entity managers. Their transactions are those of Knex in version 6, and of Kysely in 7. */
export const mikroOrm: Library = {
  name: 'MikroORM',
  matches: (db) => hasMethod(managerOf(db), 'getTransactionContext'),
  isTransaction: (db) => contextOf(db) !== undefined,
  senderOf(em) {
    const context = contextOf(em)
    return [kysely, knex].find((library) => library.matches(context))?.senderOf(context)
  },
  open: (db, work) => callMethod(managerOf(db), 'transactional', work),
}

function managerOf(db: unknown): unknown {
  return property(db, 'em') ?? db
}

function contextOf(db: unknown): unknown {
  return callMethod(managerOf(db), 'getTransactionContext')
}
