import { Injectable } from '@nestjs/common'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { Handlers, OutboxDefinition } from 'millrace'
import { Handle, InjectMill } from 'millrace/nestjs'
import type { CrashMill } from 'millrace/testing'
import type { Sql } from 'postgres'
import { expect } from 'vitest'
import { fakeService } from '../../support/fake-service.ts'
import { variants } from '../../support/short-run.ts'
import { CREATE_REVIEWS, SIGNALS_PAGE } from '../reviews.ts'
import { fakeTransactionHost } from './library-scenarios.ts'
import type { LibraryScenario } from './library-scenarios.ts'
import { loadCode } from './load.ts'
import { finish, providerHandlers } from './scenario.ts'
import type { Location } from './sources.ts'

const TRANSACTIONS_PAGE = 'docs/guide/transactions.md'
const TENANTS_PAGE = 'docs/guide/multi-tenant-applications.md'
const LOCKS_PAGE = 'docs/guide/locks-and-fencing.md'
const PAYMENT = { payment: 7, cents: 500 }

export const UNGUARDED_BOOKING: Location = [TRANSACTIONS_PAGE, '// Wrong: two jobs']
export const UNIQUE_BOOKING: Location = [TRANSACTIONS_PAGE, 'on conflict (payment)']
export const CREATE_LEDGER = 'create table ledger (payment int, cents int)'
export const ADD_CONSTRAINT = 'alter table ledger add unique (payment)'

export const DEDUP_SCENARIO: LibraryScenario = {
  title: 'a dedup key books a payment once, whenever the webhook is repeated',
  at: [TRANSACTIONS_PAGE, '.handle(bookOnce'],
  tables: CREATE_LEDGER,
  async run(sql, mill, load) {
    await sql`delete from ledger`
    const code = load()
    const webhook = () => mill.enqueue(code.get('bookOnce'), PAYMENT)
    await webhook()
    await finish(mill, [...code.handlers(), await enqueueRequest(mill, 'webhook', webhook)])
    expect(await sql`table ledger`).toEqual([PAYMENT])
  },
}

/** Two jobs, or two calls, ask for the same booking. */
export const CURE_SCENARIOS: readonly LibraryScenario[] = [
  {
    title: 'a conditional update books a payment once',
    at: [TRANSACTIONS_PAGE, 'and not booked'],
    tables: `${CREATE_LEDGER}; create table payments as select 7 as id, false as booked`,
    async run(sql, ...args) {
      await sql`update payments set booked = false`
      await bookTwice(sql, ...args)
    },
  },
  {
    title: 'a unique constraint books a payment once',
    at: UNIQUE_BOOKING,
    tables: `${CREATE_LEDGER}; ${ADD_CONSTRAINT}`,
    run: bookTwice,
  },
  DEDUP_SCENARIO,
]

/** Other files try the default faults on these recipes, without a rival. */
export const RACE_SCENARIOS: readonly LibraryScenario[] = [
  ...variants(
    creditScenario('tx.query', 'balance + $1'),
    creditScenario('postgres.js', 'run.transaction(sql'),
  ),
  ...variants('payment', 'expiry').map(expiryScenario),
  ...variants('approval', 'withdrawal', 'timeout').map(reviewScenario),
  {
    title: 'two workflows each debit the account, and each enqueue one receipt',
    at: ['docs/guide/workflows.md', "run.transaction('book'"],
    tables: "create table accounts as select 'ada' as id, 0 as balance",
    async run(sql, mill, load) {
      await sql`update accounts set balance = 1500`
      const code = load()
      const debit = defineJob('debit')
      await mill.enqueue(debit)
      await mill.enqueue(debit)
      await mill.drain(defineHandlers().handle(debit, (_input, run) => code.execute<void>(run)))
      expect(await sql`select balance from accounts`).toEqual([{ balance: 500 }])
      expect(await mill.enqueued(code.get('receipt'))).toEqual(['ada', 'ada'])
    },
  },
  {
    title: 'two orders get one shipment each',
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
      for (const order of [7, 8]) await mill.enqueue(ship, { order })
      await finish(mill, await providerHandlers(code, 'OrderService', 'mill, txHost, shipments'))
      expect(await sql`select id from shipments order by id`).toEqual([{ id: 7 }, { id: 8 }])
    },
  },
  {
    title: 'each order gets one invoice and one webhook, although one order is repeated',
    at: [TENANTS_PAGE, '.handle(createInvoice'],
    tables: 'create table invoices (id int)',
    async run(sql, mill, load) {
      await sql`delete from invoices`
      const jobs = loadCode([TENANTS_PAGE, '// jobs.ts'])
      const createInvoice = jobs.get('createInvoice')
      const webhooks = jobs.get<OutboxDefinition>('webhooks')
      const code = load({ mill, createInvoice, webhooks, forTenant: () => fakePrisma(sql) })
      const receive = (order: number) =>
        mill.enqueue(createInvoice, { tenant: 'acme', order, cents: order })
      await receive(7)
      await receive(8)
      await mill.drain([...code.handlers(), await enqueueRequest(mill, 'repeat', () => receive(7))])
      expect(await sql`select id from invoices order by id`).toEqual([{ id: 7 }, { id: 8 }])
      expect(await mill.sent(webhooks)).toHaveLength(2)
    },
  },
  {
    title: 'two jobs write one nightly report',
    at: [LOCKS_PAGE, '.handle(report'],
    tables: 'create table reports (day text)',
    async run(sql, mill, load) {
      await sql`delete from reports`
      const code = load({
        mill,
        hasReport: async (day: string) =>
          (await sql`select 1 from reports where day = ${day}`).length > 0,
        writeReport: (day: string) => sql`insert into reports values (${day})`,
      })
      await mill.enqueue(code.get('report'), { day: 'Monday' })
      await mill.enqueue(code.get('report'), { day: 'Monday' })
      await finish(mill, code.handlers())
      expect(await sql`table reports`).toEqual([{ day: 'Monday' }])
    },
  },
]

async function bookTwice(...[sql, mill, load]: Parameters<LibraryScenario['run']>): Promise<void> {
  await sql`delete from ledger`
  const code = load()
  await mill.enqueue(code.get('book'), PAYMENT)
  await mill.enqueue(code.get('book'), PAYMENT)
  await finish(mill, code.handlers())
  expect(await sql`table ledger`).toEqual([PAYMENT])
}

function creditScenario(library: string, text: string): LibraryScenario {
  return {
    title: `two credits through ${library} both count`,
    at: [TRANSACTIONS_PAGE, text],
    tables: 'create table accounts as select 7 as id, 0 as balance',
    async run(sql, mill, load) {
      await sql`update accounts set balance = 1000`
      const code = load({ sql })
      for (const cents of [500, 30]) await mill.enqueue(code.get('credit'), { account: 7, cents })
      // The guide enqueues a receipt, and shows no handler for it.
      const receipt = defineJob('mail-receipt', { input: typed<unknown>() })
      await finish(mill, [...code.handlers(), defineHandlers().handle(receipt, () => undefined)])
      expect(await sql`select balance from accounts`).toEqual([{ balance: 1530 }])
    },
  }
}

function expiryScenario(first: 'expiry' | 'payment'): LibraryScenario {
  return {
    title: `an order is either paid or expired if the ${first} starts first`,
    at: [TRANSACTIONS_PAGE, '.handle(expire'],
    tables: 'create table orders as select 7 as id, false as paid, false as expired',
    async run(sql, mill, load) {
      await sql`update orders set paid = false, expired = false`
      const code = load()
      const { id } = await mill.enqueue(code.get('expire'), { order: 7 })
      const pay = () =>
        sql.begin(async (tx) => {
          const { count } = await tx`update orders set paid = true where id = 7 and not expired`
          if (count === 1) await mill.in(tx).jobs.cancel(id)
        })
      await finish(mill, [...code.handlers(), await enqueueRequest(mill, 'payment', pay, first)])
      expect(await sql`select id from orders where paid <> expired`).toEqual([{ id: 7 }])
    },
  }
}

function reviewScenario(first: 'timeout' | 'approval' | 'withdrawal'): LibraryScenario {
  type Route = (...args: string[]) => Promise<boolean>
  return {
    title: `a review has one outcome if the ${first} starts first`,
    at: [SIGNALS_PAGE, '.handle(review'],
    tables: CREATE_REVIEWS,
    async run(sql, mill, load) {
      await sql`delete from reviews`
      const effect = fakeService('effect')
      const code = load({
        askReviewer: () => undefined,
        publish: (_document: object, key: string) => effect('approved', key),
        archive: (_document: string, key: string) => effect('expired', key),
      })
      const routes = loadCode([SIGNALS_PAGE, 'function withdraw'], { mill, sql })
      const { id } = await mill.enqueue(code.get('review'), { document: 'a.pdf', round: 1 })
      await mill.drain(code.handlers())
      mill.advance('31d')
      const confirmed: string[] = []
      async function approve() {
        if (await routes.get<Route>('decide')(id, 'ada', 'approved')) confirmed.push('approved')
      }
      async function withdraw() {
        if (await routes.get<Route>('withdraw')(id)) confirmed.push('withdrawn')
      }
      await finish(mill, [
        ...code.handlers(),
        await enqueueRequest(mill, 'approval', approve, first),
        await enqueueRequest(mill, 'withdrawal', withdraw, first),
      ])
      const [row] = await sql<{ decision: string }[]>`select decision from reviews`
      expect(confirmed).toEqual(row?.decision === 'expired' ? [] : [row?.decision])
      expect(effect.applied).toEqual(row?.decision === 'withdrawn' ? [] : [row?.decision])
    },
  }
}

/** Only a job can be a rival. It runs after the recipe's jobs, unless `first` is its name. */
async function enqueueRequest(
  mill: CrashMill,
  name: string,
  request: () => Promise<unknown>,
  first?: string,
): Promise<Handlers<string>> {
  const kind = defineJob(name)
  await mill.enqueue(kind, undefined, { priority: name === first ? 'high' : 'low' })
  return defineHandlers().handle(kind, async () => void (await request()))
}

/** The project does not install Prisma. An invoice's amount serves as its id. */
function fakePrisma(sql: Sql) {
  return {
    transaction: (work: (tx: object) => Promise<unknown>) =>
      sql.begin((tx) => {
        const create = async ({ data }: { data: { cents: number } }) =>
          (await tx`insert into invoices values (${data.cents}) returning id::text`)[0]
        return work(Object.assign(tx, { invoice: { create } }))
      }),
  }
}
