import { describe, expect, test } from 'vitest'
import { createBorrowedTransaction } from '../../../src/database/drivers/borrowed/borrowed.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { InvalidOptionError } from '../../../src/errors.ts'
import { openOn } from '../../../src/worker/transaction/transaction-source.ts'

const method = (): undefined => undefined

/** An object with these methods, and with these properties. */
function shape(methods: string, properties: object = {}): object {
  const stubs = Object.fromEntries(methods.split(' ').map((name) => [name, method]))
  return { ...stubs, ...properties }
}

// A DataSource, its manager and its repositories; inside a transaction they have its runner.
const typeOrm = shape('query createQueryBuilder getRepository transaction')

// The shapes of TypeORM 1.1, Sequelize 6.37, Slonik 47, Kysely 0.28, Knex 3.3, Drizzle 0.45,
// MikroORM 6.6 and Prisma 7.10, as far as they distinguish one from the other.
const kysely = 'executeQuery withoutPlugins transaction startTransaction'
const knex = shape('raw transaction', { isTransaction: undefined })
const drizzle = { session: {}, dialect: {}, query: {} }
const libraries: readonly [name: string, whole: object, inside: object][] = [
  [
    'Sequelize',
    shape('query authenticate getQueryInterface transaction'),
    shape('afterCommit commit rollback'),
  ],
  [
    'Slonik',
    shape('query maybeOneFirst transaction connect end'),
    shape('query maybeOneFirst transaction'),
  ],
  [
    'Prisma 8',
    shape('query execute transaction runtime', { raw: shape('sql') }),
    shape('query execute transaction', { raw: shape('sql'), invalidated: false }),
  ],
  ['Kysely', shape(kysely, { isTransaction: false }), shape(kysely, { isTransaction: true })],
  [
    'Knex',
    Object.assign(() => undefined, knex),
    Object.assign(() => undefined, knex, { isTransaction: true }),
  ],
  [
    'Drizzle',
    shape('execute transaction', drizzle),
    shape('execute transaction rollback', drizzle),
  ],
  [
    'MikroORM',
    shape('getTransactionContext isInTransaction transactional execute'),
    shape('transactional execute', { getTransactionContext: () => ({}) }),
  ],
  ['Prisma', shape('$queryRawUnsafe $connect $transaction'), shape('$queryRawUnsafe')],
]

const errorOf = (value: unknown): unknown => {
  try {
    createBorrowedTransaction(value, createNamespace())
  } catch (error) {
    expect(error).toBeInstanceOf(InvalidOptionError)
    return error
  }
  return undefined
}

const whole =
  /wants a transaction; this is a pool or a whole database\. Use mill\.enqueue\(\), or open a transaction/

describe.each(libraries)('%s', (_name, database, inside) => {
  test('a database object in place of a transaction is rejected', () => {
    expect(errorOf(database)).toMatchObject({ message: expect.stringMatching(whole) })
  })

  test('its transaction is rejected where a database must open one', async () => {
    await expect(openOn(inside, async () => undefined)).rejects.toThrow('a transaction already')
  })
})

test('a transaction of a library on an unknown driver is rejected, with what to pass instead', () => {
  expect(errorOf(shape('execute rollback', drizzle))).toMatchObject({
    message: expect.stringContaining('transaction of Drizzle: pass { query(text, values) }'),
  })
})

test("the caller's own query() is used even if the object looks like that of a library", async () => {
  const own = shape('afterCommit rollback', { query: () => [{ one: 1 }] })
  const borrowed = createBorrowedTransaction(own, createNamespace())
  expect(await borrowed.query({ name: 'one', text: 'select 1', values: [] })).toEqual([{ one: 1 }])
})

test('a DataSource of TypeORM is rejected, its transactions are accepted', () => {
  expect(errorOf(typeOrm)).toMatchObject({ message: expect.stringMatching(whole) })
  expect(errorOf({ ...typeOrm, queryRunner: { isTransactionActive: true } })).toBeUndefined()
})

test('the MikroORM object itself is rejected, too', () => {
  const [, manager] = libraries.find(([name]) => name === 'MikroORM') ?? []
  expect(errorOf({ em: manager })).toMatchObject({ message: expect.stringMatching(whole) })
})

test("an object of the caller's own is accepted, whatever other properties it has", () => {
  const own = shape('query execute connect end transaction commit rollback', {
    session: {},
    isTransaction: false,
    connection: {},
  })
  expect(errorOf(own)).toBeUndefined()
})
