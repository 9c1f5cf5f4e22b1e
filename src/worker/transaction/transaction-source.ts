import { libraryOf } from '../../database/drivers/libraries/libraries.ts'
import { isTransactionHost } from '../../database/drivers/libraries/nestjs-cls.ts'
import { timeoutOptions } from '../../database/drivers/libraries/prisma.ts'
import { inPoolTransaction, isPgPool } from '../../database/drivers/borrowed/pool-transaction.ts'
import { callMethod, hasMethod, nameOf, property } from '../../database/drivers/property.ts'
import type { TransactionHost } from '../../database/transaction-types.ts'
import { InvalidOptionError } from '../../errors.ts'

/**
 * An object of your database library that can open transactions, for `run.transaction(db, fn)`.
 * Examples are a `pg.Pool`, the `sql` of postgres.js or Bun, the database object of a query builder
 * or ORM, and the `TransactionHost` of nestjs-cls.
 */
export type TransactionSource =
  | { transaction(...values: never[]): unknown }
  | { begin(...values: never[]): unknown }
  | { $transaction(...values: never[]): unknown }
  | { readonly totalCount: number; connect(...values: never[]): unknown }
  | TransactionHost<unknown>

/** The type of the transaction that `Db` opens. */
export type TransactionOf<Db> = Db extends TransactionHost<infer T> ? T : OfDatabase<Db>

type OfDatabase<Db> = Db extends { getTransactionContext: unknown }
  ? Db // MikroORM
  : Db extends { bindKnex: unknown }
    ? AfterOptions<Db> // Objection
    : Db extends {
          withoutPlugins: unknown
          transaction(): { execute(fn: (tx: infer T) => never): unknown }
        }
      ? T // Kysely
      : Db extends { getQueryInterface: unknown; transaction(): Promise<infer T> }
        ? T // Sequelize
        : Db extends { begin: unknown } | { transaction: unknown }
          ? OfCallback<Db>
          : Db extends { $transaction(fn: (tx: infer T) => never): unknown }
            ? T // Prisma
            : Db extends { connect(fn: (error: never, client: infer T, done: never) => void): void }
              ? NonNullable<T> // pg
              : never

type OfCallback<Db> = Db extends {
  begin(options: string, fn: (tx: infer T) => unknown): unknown
}
  ? T
  : Db extends { transaction(fn: (tx: infer T) => Promise<unknown>, ...rest: never[]): unknown }
    ? unknown extends T
      ? AfterOptions<Db>
      : T
    : never

// TypeORM takes the isolation level first.
type AfterOptions<Db> = Db extends {
  transaction(options: never, fn: (tx: infer T) => Promise<unknown>): unknown
}
  ? T
  : unknown

/**
 * Calls `work` in a transaction that the application's library opens. `timeoutMs` extends a shorter limit of the
 * library. Throws `InvalidOptionError`.
 */
export async function openOn(
  db: unknown,
  work: (tx: unknown) => Promise<unknown>,
  timeoutMs?: number,
): Promise<unknown> {
  if (isTransactionHost(db)) {
    if (db.isTransactionActive()) throw invalidDbError(db, ALREADY_TRANSACTIONAL)
    const defaults = property(property(db, '_options'), 'defaultTxOptions')
    const options = timeoutOptions(db.tx, timeoutMs, defaults)
    return callMethod(db, 'withTransaction', ...options, () => work(db.tx))
  }
  const library = libraryOf(db)
  if (library?.isTransaction(db) ?? isInside(db)) throw invalidDbError(db, ALREADY_IN_TRANSACTION)
  if (library?.open !== undefined) return library.open(db, work, timeoutMs)
  const open = ['begin', 'transaction'].find((name) => hasMethod(db, name))
  if (open !== undefined) return callMethod(db, open, work)
  if (isPgPool(db)) return inPoolTransaction(db, work)
  throw invalidDbError(db, UNKNOWN_SOURCE)
}

// A nested transaction commits with the outer one, so the settlement could still be rolled back.
function isInside(db: unknown): boolean {
  const isOfTypeOrm = property(property(db, 'queryRunner'), 'isTransactionActive') === true
  return isOfTypeOrm || hasMethod(db, 'rollback') || hasMethod(db, 'savepoint')
}

const UNKNOWN_SOURCE =
  'pass an object that opens transactions, such as a pg pool, a postgres.js sql, or the database object of your ORM. Without db, the transaction is on a connection of Millrace.'
const ALREADY_IN_TRANSACTION =
  'this is a transaction already, but the run must be settled by the one that commits. Pass the database itself.'
const ALREADY_TRANSACTIONAL =
  'it is in a transaction already, but the run must be settled by the one that commits. Remove @Transactional() or withTransaction() from around run.transaction.'

function invalidDbError(db: unknown, rule: string): InvalidOptionError {
  // Only the name: the options of a pool include its password.
  return new InvalidOptionError('db', nameOf(db), rule)
}
