import type { Value } from './database.ts'

type Call = (...values: never[]) => unknown

/**
 * Clients of node-postgres, transactions of PGlite and TypeORM, and any object with `query(text,
 * values)`.
 */
interface ByQuery {
  query(text: string, values: never): unknown
}

/**
 * Transactions of postgres.js. `begin` cannot tell them from the whole `sql`: in 4.0 both have it.
 */
interface ByUnsafe {
  unsafe(text: string, values: never): unknown
  savepoint: Call
}

/** Transactions of Bun's `SQL`. They have every method of the whole client too. */
interface OfBun extends ByUnsafe {
  beginDistributed: Call
}

/** Of nestjs-cls. `tx` is the transaction of the async context, or else the whole database. */
export interface TransactionHost<T> {
  readonly tx: T
  withTransaction: Call
  isTransactionActive(): boolean
}

/** Transactions of query builders and ORMs. */
type OfLibrary =
  | { execute: Call; rollback: Call; setTransaction: Call } // Drizzle
  | { raw: Call; isCompleted: Call } // Knex, Objection
  | { withoutPlugins: Call; readonly isTransaction: true } // Kysely
  | { getTransactionContext: Call } // MikroORM
  | { $queryRawUnsafe: Call } // Prisma
  | { readonly raw: { sql: Call }; readonly invalidated: boolean } // Prisma 8
  | { afterCommit: Call; rollback: Call } // Sequelize
  | { maybeOneFirst: Call } // Slonik

/** What databases have in common with their transactions. It counts once those are ruled out. */
type WholeOfLibrary =
  | { execute: Call; selectDistinctOn: Call } // Drizzle
  | { raw: Call; transaction: Call } // Knex
  | { withoutPlugins: Call } // Kysely
  | { readonly em: { getTransactionContext: Call } } // MikroORM

/** Objects that are not a transaction, as their shape shows. */
type Whole =
  | { readonly totalCount: number } // pg.Pool
  | { readonly waitReady: unknown } // PGlite
  | { unsafe: Call; end: Call } // postgres.js, Bun
  | { unsafe: Call; release: Call } // its reserved connections, which may be outside a transaction
  | { createQueryRunner: Call } // the DataSource of TypeORM
  | { getQueryInterface: Call } // Sequelize
  | { $connect: Call } // Prisma
  | { readonly raw: { sql: Call }; runtime: Call } // Prisma 8
  | { maybeOneFirst: Call; end: Call } // a pool of Slonik
  | { bindKnex: Call } // a model class of Objection

type WantsTransaction =
  'mill.in() wants a transaction; this is a pool or a whole database. Use mill.enqueue(), or open a transaction and pass that.'

/**
 * An adapter for a transaction of a library that Millrace does not support directly. Pass it to
 * `mill.in`.
 */
export interface OwnTransaction {
  /**
   * Runs a statement in your transaction, with `$1`, `$2` and so on for `values`. Returns
   * `{ rows }` or an array of rows.
   */
  query(text: string, values: Value[]): unknown
  readonly totalCount?: never
  readonly waitReady?: never
  readonly createQueryRunner?: never
  readonly getQueryInterface?: never
}

/**
 * Checks at compile time that `T` is a transaction of a supported library. It resolves to `T` if
 * so, and otherwise to a message that appears in the compile error.
 *
 * Some mistakes are not visible in the type, and are rejected at run time: a pg or Slonik
 * connection, or a TypeORM or MikroORM entity manager, that is not in a transaction.
 *
 * @example
 * ```ts
 * import type { Tx } from 'millrace'
 *
 * async function enqueueWelcome<T>(tx: T & Tx<T>, userId: string) {
 *   await mill.in<T>(tx).enqueue(welcome, { userId })
 * }
 *
 * await sql.begin((tx) => enqueueWelcome(tx, 'ada'))
 * ```
 */
export type Tx<T> = T extends OfBun | TransactionHost<unknown>
  ? T
  : T extends Whole
    ? WantsTransaction
    : T extends ByQuery | ByUnsafe | OfLibrary
      ? T
      : T extends WholeOfLibrary
        ? WantsTransaction
        : 'mill.in() does not know this transaction: pass one of pg, postgres.js, Bun, PGlite, Drizzle, Knex, Kysely, MikroORM, Prisma, Sequelize, Slonik, TypeORM, or { query(text, values) }.'
