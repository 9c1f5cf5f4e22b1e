import type { Client } from 'pg'
import { expect, test, vi } from 'vitest'
import { setup } from '../../support/mill.ts'
import { numbered, orders } from '../../support/streams.ts'
import { slowUnless } from '../../support/tags.ts'
import { endOf, startFlow } from '../../workflows/flows.ts'

// test/libraries checks the same with the real Prisma, which is too large for the quick tests.
function createPrisma(client: Client) {
  const $queryRawUnsafe = vi.fn<(text: string, ...values: unknown[]) => Promise<unknown[]>>(
    async (text, ...values) => (await client.query(text, values)).rows,
  )
  const $transaction = vi.fn<(fn: (tx: object) => unknown, options?: object) => Promise<void>>(
    async (fn) => {
      await client.query('begin')
      try {
        await fn({ $queryRawUnsafe })
        await client.query('commit')
      } catch (error) {
        await client.query('rollback')
        throw error
      }
    },
  )
  const _engineConfig = { transactionOptions: { timeout: 60_000 } }
  return { $connect() {}, $queryRawUnsafe, $transaction, _engineConfig }
}

const errorWith = (fields: object): Error =>
  Object.assign(new Error('failed'), { name: 'PrismaClientKnownRequestError' }, fields)
const ofAdapter = (cause: object) => ({ meta: { driverAdapterError: { cause } } })

test("a step's timeout extends that of Prisma, and never shortens it", async () => {
  await using t = await setup()
  const db = createPrisma(await t.session())
  const id = await startFlow(t.mill, async (run) => {
    await run.transaction('longer', db, () => 1, { timeout: '2m' })
    await run.transaction('shorter', db, () => 1, { timeout: '50s' })
    await run.transaction('none', db, () => 1)
    await run.transaction('unknown', { ...db, _engineConfig: {} }, () => 1, { timeout: '2m' })
    return run.transaction('accelerate', { ...db, $accelerate: {} }, () => 1, { timeout: '2m' })
  })
  expect(await endOf(t, id)).toBe(1)
  expect(db.$transaction.mock.calls.map((call) => call.slice(1))).toEqual([
    [{ timeout: 120_000 }],
    [],
    [],
    [],
    [],
  ])
})

test("an expired transaction names Prisma's option", async () => {
  await using t = await setup()
  const db = createPrisma(await t.session())
  const message = 'A query cannot be executed on an expired transaction.'
  db.$queryRawUnsafe.mockRejectedValue(errorWith({ code: 'P2028', message }))
  const id = await startFlow(t.mill, (run) => run.transaction(db, async () => 1))
  expect(await endOf(t, id)).toMatch(/^dead: DatabaseError.*transactionOptions\.timeout/)
})

for (const [cause, method, fields] of [
  ['an outage', '$transaction', { code: 'P1001' }],
  ['a busy pool', '$transaction', { code: 'P2028', message: 'Unable to start a transaction' }],
  ['a starting server', '$transaction', ofAdapter({ severity: 'FATAL' })],
  ['a starting server in Prisma 6', '$transaction', { message: 'FATAL: starting up' }],
  ['a lost connection', '$queryRawUnsafe', ofAdapter({ kind: 'ConnectionClosed' })],
] as const) {
  test(`a consumer continues after ${cause}`, slowUnless(cause === 'an outage'), async () => {
    await using t = await setup()
    const db = createPrisma(await t.session())
    db[method].mockRejectedValueOnce(errorWith(fields))
    await t.mill.publishMany(orders, numbered(1, 1))
    const stop = new AbortController()
    await t.mill.consume(orders, { as: 'a', transaction: db, signal: stop.signal }, async () =>
      stop.abort(),
    )
    expect(await t.mill.streams.consumers(orders)).toMatchObject([{ offset: 1 }])
  })
}

test('a consumer rejects if Prisma has an invalid option', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const db = createPrisma(await t.session())
  const error = errorWith({ code: 'P2028', message: 'Invalid isolation level' })
  db.$transaction.mockRejectedValue(error)
  await t.mill.publishMany(orders, numbered(1, 1))
  await expect(t.mill.consume(orders, { as: 'a', transaction: db }, async () => {})).rejects.toBe(
    error,
  )
})
