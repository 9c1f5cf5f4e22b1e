import type { PGlite, Transaction } from '@electric-sql/pglite'
import type { Client, Pool, PoolClient } from 'pg'
import type { ReservedSql, Sql, TransactionSql } from 'postgres'
import type { ReservedSql as ReservedSql3, TransactionSql as TransactionSql3 } from 'postgres-3'
import { expectTypeOf, test } from 'vitest'
import type { Mill, Producer } from '../../src/index.ts'
import type { Tx } from '../../src/database/transaction-types.ts'

declare const mill: Mill

type Refused =
  'mill.in() wants a transaction; this is a pool or a whole database. Use mill.enqueue(), or open a transaction and pass that.'
type Unknown =
  'mill.in() does not know this transaction: pass one of pg, postgres.js, Bun, PGlite, Drizzle, Knex, Kysely, MikroORM, Prisma, Sequelize, Slonik, TypeORM, or { query(text, values) }.'

interface OfMine {
  query(text: string, values: unknown[]): Promise<unknown[]>
}

/** The shapes of TypeORM 1.1. */
interface EntityManager {
  query<R>(text: string, values?: unknown[]): Promise<R>
  readonly queryRunner?: object
}
interface DataSource extends EntityManager {
  createQueryRunner(): object
}

/** The shapes of Sequelize 6.37, Slonik 47 and Kysely 0.28. */
interface Sequelize {
  query(text: string, options?: { type?: string }): Promise<unknown>
  getQueryInterface(): object
}
interface SlonikPool {
  query(statement: { readonly sql: string }): Promise<unknown>
}
interface Kysely {
  executeQuery(query: object): Promise<unknown>
}

test('transactions of known libraries are accepted', () => {
  expectTypeOf<Tx<Client>>().toEqualTypeOf<Client>()
  expectTypeOf<Tx<PoolClient>>().toEqualTypeOf<PoolClient>()
  expectTypeOf<Tx<TransactionSql>>().toEqualTypeOf<TransactionSql>()
  expectTypeOf<Tx<Transaction>>().toEqualTypeOf<Transaction>()
  expectTypeOf<Tx<OfMine>>().toEqualTypeOf<OfMine>()
  expectTypeOf<Tx<TransactionSql3>>().toEqualTypeOf<TransactionSql3>()
  expectTypeOf<Tx<EntityManager>>().toEqualTypeOf<EntityManager>()
})

test('a pool or a database object is a type error that says so', () => {
  expectTypeOf<Tx<Pool>>().toEqualTypeOf<Refused>()
  expectTypeOf<Tx<PGlite>>().toEqualTypeOf<Refused>()
  expectTypeOf<Tx<Sql>>().toEqualTypeOf<Refused>()
  expectTypeOf<Tx<ReservedSql>>().toEqualTypeOf<Refused>()
  expectTypeOf<Tx<ReservedSql3>>().toEqualTypeOf<Refused>()
  expectTypeOf<Tx<DataSource>>().toEqualTypeOf<Refused>()
  expectTypeOf<Tx<Sequelize>>().toEqualTypeOf<Refused>()
})

test('any other value is a type error that lists what is accepted', () => {
  expectTypeOf<Tx<string>>().toEqualTypeOf<Unknown>()
  expectTypeOf<Tx<{ execute(): void }>>().toEqualTypeOf<Unknown>()
  expectTypeOf<Tx<SlonikPool>>().toEqualTypeOf<Unknown>()
  expectTypeOf<Tx<Kysely>>().toEqualTypeOf<Unknown>()
})

declare const client: PoolClient
declare const pool: Pool
declare const sql: Sql

declare const dataSource: DataSource
declare const sequelize: Sequelize

test('in a call', () => {
  expectTypeOf(mill.in(client)).toExtend<Producer>()
  // @ts-expect-error a pool would enqueue outside the transaction
  mill.in(pool)
  // @ts-expect-error so would the whole of postgres.js
  mill.in(sql)
  // @ts-expect-error and that of TypeORM
  mill.in(dataSource)
  // @ts-expect-error and that of Sequelize
  mill.in(sequelize)
})

declare function run(text: string, values?: readonly unknown[]): Promise<{ rows: unknown[] }>

test("functions of the caller's own are accepted in every form", () => {
  const taken = mill.in({ query: (text, values) => run(text, values) })
  expectTypeOf(taken).toExtend<Producer>()
  mill.in({ query: async (text, values) => (await run(text, values)).rows })
  mill.in({
    query(text, values) {
      return client.query(text, values)
    },
  })
  mill.in({ query: (text, ...values) => run(text, values) })
  mill.in({ query: (text: string, values?: unknown[]) => run(text, values) })
  mill.in({ query: (text: string, values: readonly unknown[]) => run(text, values) })
  mill.in({ query: async <Row>(_text: string, _values?: unknown[]): Promise<Row[]> => [] })
  mill.in({ name: 'mine', query: run })
  // @ts-expect-error the text comes first
  mill.in({ query: ({ text }: { text: string }) => run(text) })
  // @ts-expect-error a pool with a function of yours is still a pool
  mill.in({ totalCount: 1, query: (text, values) => run(text, values) })
})

class Database {
  async query<Row>(_text: string, _values?: unknown[]): Promise<{ rows: Row[] }> {
    return { rows: [] }
  }
}

function insideOf<T extends Pick<Database, 'query'>>(database: T): void {
  mill.in(database)
}

test("objects of the caller's own classes are accepted, also with generic methods", () => {
  expectTypeOf(mill.in(new Database())).toExtend<Producer>()
  insideOf(new Database())
})

function within<T>(transaction: T & Tx<T>): Producer {
  return mill.in<T>(transaction)
}

test("a function of the caller's own may take the same as mill.in()", () => {
  expectTypeOf(within(client)).toEqualTypeOf<Producer>()
  // @ts-expect-error a pool is rejected there, too
  within(pool)
})
