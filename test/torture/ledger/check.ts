import type { Ledger, OrderRow } from './evidence.ts'

/** Where the ledger does not balance, a sentence for each. */
export function ledgerViolations(ledger: Ledger): string[] {
  const found = new Set(ledger.orders.map(({ number }) => number))
  return [
    ...ledger.placed
      .filter((number) => !found.has(number))
      .map((number) => `order ${number} is lost`),
    ...ledger.orders.flatMap((order) => [...orderViolations(order)]),
    ...signalViolations(ledger),
    ...accountViolations(ledger),
  ]
}

function* orderViolations(order: OrderRow): Generator<string> {
  const { number, state, payments, shipments, ends, hooks, steps } = order
  const expected = state === 'completed' ? 1 : 0
  if (state === null) yield `order ${number} waits forever: ${steps}`
  else if (payments !== expected || shipments !== expected) {
    yield `order ${number} is ${state} with ${payments} payments and ${shipments} shipments: ${steps}`
  }
  if (hooks.join() !== (order.hasHooks ? ends.join() : '')) {
    yield `order ${number} has the ends [${ends.join()}] and hooks for [${hooks.join()}]`
  }
}

function* signalViolations({ senders, credits }: Ledger): Generator<string> {
  for (const { name, accepted } of senders) {
    const handled = new Set<number>()
    let previous = 0
    for (const { number } of credits.filter(({ sender }) => sender === name)) {
      if (handled.has(number)) {
        yield `signal ${number} of ${name} was handled again`
        continue
      }
      if (number < previous) yield `signal ${number} of ${name} was handled after ${previous}`
      handled.add(number)
      previous = number
    }
    for (let number = 1; number <= accepted; number += 1) {
      if (!handled.has(number)) yield `signal ${number} of ${name} was not handled`
    }
  }
}

/** The balance passes through the input of each restart. */
function* accountViolations({ accounts, senders }: Ledger): Generator<string> {
  for (const { id, balance } of accounts) {
    const own = senders.filter(({ account }) => account === id)
    const expected = own.reduce((sum, { accepted }) => sum + accepted, 0)
    if (balance === null) yield `account ${id} has not completed`
    else if (balance !== expected) yield `account ${id} counted ${balance} signals, not ${expected}`
  }
}
