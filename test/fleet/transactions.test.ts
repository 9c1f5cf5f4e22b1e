// @module-tag slow
import { Client } from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { defineJob, defineOutbox, defineStream, InvalidOptionError, typed } from 'millrace'
import type { Mill, TransactionProducer } from 'millrace'
import { createNamespace } from '../../src/database/namespace.ts'
import { definedStatements, render } from '../../src/database/statement.ts'
import { withIdentity } from '../../src/database/transaction-guard.ts'
import { allStatements } from '../support/all-statements.ts'
import { freshDatabase } from '../support/database.ts'
import type { FreshDatabase } from '../support/database.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import { setup } from '../support/mill.ts'
import { pgBouncerVersion, startPgBouncer } from '../support/pgbouncer.ts'
import { startPglite } from '../support/pglite.ts'
import { startServer } from '../support/postgres-server.ts'
import { runSql } from '../support/sql.ts'
import { startPair } from '../support/standby.ts'
import { watchStatements } from '../support/statements.ts'
import { freshMember, setupFleet } from './setup.ts'

const FOREIGN = 'another server or database than member "acme"'
const ship = defineJob('ship')
const keyed = defineJob('keyed', { input: typed<string>(), dedup: (input) => input })
const orders = defineStream('orders', { data: typed<string>() })
const webhooks = defineOutbox('webhooks', {
  message: typed<string>(),
  key: (text) => text,
  onDead: 'continue',
})
const WRITTEN = 'select from millrace.jobs union all select from millrace.event_inbox'

let own: FreshDatabase
let other: FreshDatabase
beforeAll(async () => {
  own = await freshDatabase(DEFAULT_TEMPLATE)
  other = await freshDatabase(DEFAULT_TEMPLATE)
})
afterAll(() => Promise.all([own.drop(), other.drop()]))

async function openMember(database: string): Promise<Mill> {
  return (await setupFleet({ members: { acme: { database } }, migrate: 'auto' })).get('acme')
}

/** Commits also after an error, like an application that catches it. */
async function commit<T>(url: string, work: (tx: Client) => Promise<T>): Promise<T> {
  const client = new Client(url)
  await client.connect()
  await client.query('begin')
  try {
    return await work(client)
  } finally {
    await client.query('commit')
    await client.end()
  }
}

test.each<readonly [string, (producer: TransactionProducer) => Promise<unknown>]>([
  ['enqueue', (producer) => producer.enqueue(ship)],
  ['enqueue with a key', (producer) => producer.enqueue(keyed, 'a')],
  [
    'enqueueMany',
    (producer) =>
      producer.enqueueMany(
        keyed,
        Array.from({ length: 1_100 }, (_, n) => String(n)),
      ),
  ],
  ['send', (producer) => producer.send(webhooks, 'a')],
  ['publish', (producer) => producer.publish(orders, 'a')],
  ['saveOffset', (producer) => producer.saveOffset(orders, 'billing', 0)],
  ['cancel by id', (producer) => producer.jobs.cancel('01ARZ3NDEKTSV4RRFFQ69G5FAV')],
  ['cancel by key', (producer) => producer.jobs.cancel({ kind: keyed, dedupKey: 'a' })],
  ['schedule', (producer) => producer.schedule('a', { every: '1d', kind: ship })],
  ['schedules.remove', (producer) => producer.schedules.remove('a')],
  ['notify', (producer) => producer.notify('prices', 'a')],
])('%s accepts only a transaction of the member’s database', async (_name, call) => {
  const mill = await openMember(own.url)
  await commit(own.url, (tx) => call(mill.in(tx)))
  await expect(commit(other.url, (tx) => call(mill.in(tx)))).rejects.toThrow(FOREIGN)
  expect(await runSql(other.url, WRITTEN)).toEqual([])
})

test('a transaction of another database cannot commit before the call has rejected', async () => {
  const mill = await openMember(own.url)
  let outcome: unknown
  const call = commit(other.url, (tx) => {
    async function query(text: string, values: unknown[]) {
      const result = await tx.query(text, values)
      // As if the application had not awaited the call.
      if (text.includes('insert')) outcome = await tx.query('commit').catch(String)
      return result
    }
    return mill.in({ query }).enqueue(ship)
  })
  await expect(call).rejects.toThrow(FOREIGN)
  expect(await runSql(other.url, WRITTEN)).toEqual([])
  expect(outcome).toContain('await the call')
})

test('a signal is rejected even if it finds no job in the other database', async () => {
  const review = defineJob('review', { signals: { approved: typed<string>() } })
  const mill = await openMember(own.url)
  const { id } = await mill.enqueue(review)
  const send = (tx: Client) => mill.in(tx).signal(review, id, 'approved', 'ada')
  await expect(commit(other.url, send)).rejects.toThrow(FOREIGN)
  await commit(own.url, send)
  expect(await runSql(own.url, 'select from millrace.signals')).toHaveLength(1)
})

test('a database without the schema gets no advice to migrate', async () => {
  const mill = await (await setupFleet()).get('acme')
  const call = commit(other.url, (tx) => mill.in(tx).enqueue(ship))
  await expect(call).rejects.toThrow(InvalidOptionError)
  await expect(call).rejects.toThrow('does not have the tables of member "acme"')
})

test('the check costs no statement, and one transaction serves several members', async () => {
  await using t = await setup()
  const acme = await freshMember()
  const fleet = await setupFleet({ members: { acme, globex: await freshMember() } })
  const mills = [t.mill, await fleet.get('acme'), await fleet.get('globex')]
  using statements = watchStatements(acme.schema)
  const counts = new Set<number>()
  await commit(t.url, async (tx) => {
    for (const mill of mills) {
      let count = 0
      const query = (text: string, values: unknown[]) => {
        count += 1
        return tx.query(text, values)
      }
      await mill.in({ query }).enqueue(ship)
      counts.add(count)
    }
  })
  expect(counts.size).toBe(1)
  expect(statements.names).not.toContain('database_identity')
})

test('every statement is valid with the check, or is a command that writes no row', async () => {
  const namespace = createNamespace()
  // Other test files define statements too.
  const listed = new Set(definedStatements())
  const statements = (await allStatements()).filter((each) => listed.has(each))
  expect(statements.length).toBeGreaterThan(100)
  const unchecked = new Set<string>()
  await commit(own.url, async (client) => {
    for (const statement of statements) {
      const guarded = withIdentity(statement)
      if (guarded === undefined) unchecked.add(statement.text.split(/\s/)[0] ?? '')
      else
        await client
          .query(`prepare "${statement.name}" as ${render(guarded, namespace)}`)
          .catch((cause: unknown) => {
            throw new Error(statement.name, { cause })
          })
    }
  })
  expect(
    [...unchecked].filter(
      (word) => !/^(?:lock|savepoint|release|rollback|set|show|vacuum|analyze)$/.test(word),
    ),
  ).toEqual([])
})

test('a copy of the server is rejected, and the restarted server is not', async () => {
  // Both start from the same data directory, so they have the same system identifier.
  await using server = await startServer()
  await using copy = await startServer()
  await (await openMember(copy.url())).close()
  const url = server.url()
  await using mill = await openMember(url)
  const enqueue = (tx: Client) => mill.in(tx).enqueue(ship)
  await expect(commit(copy.url(), enqueue)).rejects.toThrow(FOREIGN)
  await server.restart()
  await commit(url, enqueue)
  expect(await runSql(url, WRITTEN)).toHaveLength(1)
  expect(await runSql(copy.url(), WRITTEN)).toEqual([])
})

test('the first transaction after a failover is accepted', async () => {
  await using pair = await startPair()
  await using mill = await openMember(pair.url('postgres'))
  await pair.failOver()
  await commit(pair.primary.url(), (tx) => mill.in(tx).enqueue(ship))
  expect(await runSql(pair.primary.url(), WRITTEN)).toHaveLength(1)
})

test.skipIf(pgBouncerVersion() === undefined)(
  'a transaction through a pooler is accepted',
  async () => {
    await using pooler = await startPgBouncer(own.url, { mode: 'transaction' })
    const mill = await openMember(own.url)
    const { id } = await commit(pooler.url, (tx) => mill.in(tx).enqueue(ship))
    expect(await mill.jobs.get(id)).toMatchObject({ id })
  },
)

test('two embedded databases are distinguished', async () => {
  const [one, two] = [await startPglite(), await startPglite()]
  onTestFinished(async () => void (await Promise.all([one.close(), two.close()])))
  const fleet = await setupFleet({
    members: { acme: { database: one }, globex: { database: two } },
    migrate: 'auto',
  })
  const [mill] = await Promise.all([fleet.get('acme'), fleet.get('globex')])
  await one.transaction((tx) => mill.in(tx).enqueue(ship))
  await expect(two.transaction((tx) => mill.in(tx).enqueue(ship))).rejects.toThrow(FOREIGN)
})
