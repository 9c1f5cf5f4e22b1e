import { expect } from 'vitest'
import { finish } from './scenario.ts'
import type { Scenario } from './scenario.ts'

export const TRANSACTION_SCENARIOS: readonly Scenario[] = [
  {
    title: 'the account is credited once',
    at: ['docs/guide/transactions.md', 'balance + $1'],
    async run(mill, load) {
      await mill.query('create table accounts (id int, balance int)')
      await mill.query('insert into accounts values ($1, 1000)', [7])
      const code = load()
      await mill.enqueue(code.get('credit'), { account: 7, cents: 500 })
      await mill.drain(code.handlers())
      const { rows } = await mill.query('select balance from accounts')
      expect(rows).toEqual([{ balance: 1500 }])
      expect(await mill.enqueued(code.get('mailReceipt'))).toEqual([{ account: 7 }])
    },
  },
  {
    title: 'an unpaid order expires',
    at: ['docs/guide/transactions.md', '.handle(expire'],
    async run(mill, load) {
      await mill.query('create table orders as select 7 as id, false as paid, false as expired')
      const code = load()
      await mill.enqueue(code.get('expire'), { order: 7 })
      await finish(mill, code.handlers())
      expect((await mill.query('select expired from orders')).rows).toEqual([{ expired: true }])
    },
  },
  {
    title: 'the follow-up is enqueued once',
    at: ['docs/guide/transactions.md', 'run.enqueue(sendTracking'],
    async run(mill, load) {
      const code = load()
      await mill.enqueue(code.get('ship'), { order: 7 })
      await mill.drain(code.handlers())
      expect(await mill.enqueued(code.get('sendTracking'))).toEqual([{ order: 7 }])
    },
  },
]
