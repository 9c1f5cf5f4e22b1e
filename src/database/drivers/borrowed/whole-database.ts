import { libraryOf } from '../libraries/libraries.ts'
import { has, hasMethod } from '../property.ts'

/**
 * True for a pool or a whole database, where each statement may use another connection. For other
 * objects with a `query` method the server shows whether a transaction is open (`borrowed.ts`).
 *
 * Objects are recognised by their shape, as in pg 8.13 and 8.23, postgres.js 3.4 and 4.3, PGlite
 * 0.5, TypeORM 0.3 and 1.1, and those in `libraries`.
 */
export function isWholeDatabase(value: unknown): boolean {
  const isPool = has(value, 'totalCount')
  const isPglite = has(value, 'waitReady')
  // Only a transaction has `savepoint`. Other objects are the whole `sql`, or a reserved
  // connection, which may be outside of any transaction.
  const isPostgresJs = hasMethod(value, 'unsafe') && !hasMethod(value, 'savepoint')
  // A DataSource, or its manager or repository. Inside a transaction these have a query runner.
  const isTypeOrm = hasMethod(value, 'createQueryBuilder') && hasMethod(value, 'query')
  const other = libraryOf(value)
  return (
    isPool ||
    isPglite ||
    isPostgresJs ||
    (isTypeOrm && !has(value, 'queryRunner')) ||
    (other !== undefined && !other.isTransaction(value))
  )
}
