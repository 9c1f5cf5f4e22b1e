import { expect, test } from 'vitest'
import { ledgerViolations } from './check.ts'
import type { Ledger, OrderRow } from './evidence.ts'

const shipped: OrderRow = {
  number: 1,
  state: 'completed',
  payments: 1,
  shipments: 1,
  hasHooks: true,
  ends: [],
  hooks: [],
  steps: 'steps',
}
const refunded: OrderRow = {
  ...shipped,
  state: 'dead',
  payments: 0,
  shipments: 0,
  ends: ['dead'],
  hooks: ['dead'],
}

const withCredits = (...numbers: number[]) => ({
  credits: numbers.map((number) => ({ sender: 'ada', number })),
})
const withShipped = (change: Partial<OrderRow>) => ({ orders: [{ ...shipped, ...change }] })
const withRefunded = (change: Partial<OrderRow>) => ({ orders: [{ ...refunded, ...change }] })

const valid: Ledger = {
  placed: [1],
  orders: [shipped],
  accounts: [{ id: 'A', balance: 3 }],
  senders: [{ name: 'ada', account: 'A', accepted: 3 }],
  ...withCredits(1, 2, 3),
  operations: [],
  counts: {},
}

test.each<[string, Partial<Ledger>]>([
  ['was paid and shipped', {}],
  ['was refunded', withRefunded({})],
  ['was shipped after a retry', withShipped({ ends: ['cancelled'], hooks: ['cancelled'] })],
  ['has compensated without a hook', withRefunded({ hasHooks: false, hooks: [] })],
])('the ledger balances with an order that %s', (_title, change) => {
  expect(ledgerViolations({ ...valid, ...change })).toEqual([])
})

test.each<[string, Partial<Ledger>]>([
  ['order 2 is lost', { placed: [1, 2] }],
  ['order 1 waits forever: steps', withShipped({ state: null })],
  ['order 1 is completed with 2 payments and 1 shipments: steps', withShipped({ payments: 2 })],
  ['order 1 is completed with 0 payments and 1 shipments: steps', withShipped({ payments: 0 })],
  ['order 1 is completed with 1 payments and 2 shipments: steps', withShipped({ shipments: 2 })],
  ['order 1 is completed with 1 payments and 0 shipments: steps', withShipped({ shipments: 0 })],
  ['order 1 is dead with 1 payments and 0 shipments: steps', withRefunded({ payments: 1 })],
  ['order 1 is dead with 0 payments and 1 shipments: steps', withRefunded({ shipments: 1 })],
  ['order 1 has the ends [dead] and hooks for []', withRefunded({ hooks: [] })],
  [
    'order 1 has the ends [dead] and hooks for [dead,dead]',
    withRefunded({ hooks: ['dead', 'dead'] }),
  ],
  ['order 1 has the ends [dead] and hooks for [cancelled]', withRefunded({ hooks: ['cancelled'] })],
  ['order 1 has the ends [] and hooks for [dead]', withShipped({ hooks: ['dead'] })],
  ['signal 3 of ada was not handled', withCredits(1, 2)],
  ['signal 1 of ada was handled again', withCredits(1, 2, 1, 3)],
  ['signal 2 of ada was handled after 3', withCredits(1, 3, 2)],
  ['account A has not completed', { accounts: [{ id: 'A', balance: null }] }],
  ['account A counted 4 signals, not 3', { accounts: [{ id: 'A', balance: 4 }] }],
])('the checker detects a violation: %s', (violation, mutation) => {
  expect(ledgerViolations({ ...valid, ...mutation })).toEqual([violation])
})
