import { AsyncLocalStorage } from 'node:async_hooks'
import { Injectable } from '@nestjs/common'
import { defineJob, typed } from 'millrace'
import { Handle, InjectMill } from 'millrace/nestjs'
import type { Sql, TransactionSql } from 'postgres'
import { expect } from 'vitest'
import { finish, providerHandlers } from './scenario.ts'
import type { Scenario } from './scenario.ts'

/** Its handler writes through the application's own library. */
export interface LibraryScenario extends Omit<Scenario, 'run'> {
  readonly tables: string
  run(sql: Sql, ...args: Parameters<Scenario['run']>): Promise<void>
}

export const LIBRARY_SCENARIOS: readonly LibraryScenario[] = [
  {
    title: 'postgres.js credits the account once',
    at: ['docs/guide/transactions.md', 'run.transaction(sql'],
    tables: 'create table accounts as select 7 as id, 0 as balance',
    async run(sql, mill, load) {
      await sql`update accounts set balance = 1000`
      const code = load({ sql })
      await mill.enqueue(code.get('credit'), { account: 7, cents: 500 })
      await finish(mill, code.handlers())
      expect(await sql`select balance from accounts`).toEqual([{ balance: 1500 }])
    },
  },
  {
    title: 'a service creates the shipment once',
    at: ['docs/guide/nestjs.md', 'run.transaction(this.txHost'],
    tables: 'create table shipments (id int)',
    async run(sql, mill, load) {
      await sql`delete from shipments`
      const ship = defineJob('ship', { input: typed<{ order: number }>() })
      const txHost = fakeTransactionHost(sql)
      const shipments = {
        create: async (id: number) => void (await txHost.tx`insert into shipments values (${id})`),
      }
      const decorators = { Injectable, Handle, InjectMill, Transactional: () => () => {} }
      const code = load({ ...decorators, ship, mill, txHost, shipments })
      await mill.enqueue(ship, { order: 7 })
      await finish(mill, await providerHandlers(code, 'OrderService', 'mill, txHost, shipments'))
      expect(await sql`select id from shipments`).toEqual([{ id: 7 }])
    },
  },
]

interface TransactionHost {
  readonly tx: Sql | TransactionSql
  isTransactionActive(): boolean
  withTransaction(work: () => Promise<unknown>): Promise<unknown>
}

/** The project does not install nestjs-cls. test/recipes repeats this test with the real one. */
export function fakeTransactionHost(sql: Sql): TransactionHost {
  const context = new AsyncLocalStorage<TransactionSql>()
  return {
    get tx() {
      return context.getStore() ?? sql
    },
    isTransactionActive: () => context.getStore() !== undefined,
    withTransaction: (work: () => Promise<unknown>) => sql.begin((tx) => context.run(tx, work)),
  }
}
