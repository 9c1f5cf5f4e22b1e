import { expect, test } from 'vitest'
import { openOn } from '../../../src/worker/transaction/transaction-source.ts'

const method = (): undefined => undefined
const opened = (): never => {
  throw new Error('opened')
}

// The shapes of Kysely 0.28 and TypeORM 1.1.
test.each([
  [
    { executeQuery: method, withoutPlugins: method, isTransaction: true },
    'this is a transaction already',
  ],
  [{ query: method, queryRunner: { isTransactionActive: true } }, 'this is a transaction already'],
])('run.transaction rejects %j: %s', async (shape, rule) => {
  const db = { ...shape, transaction: opened, options: { password: 'secret' } }
  const opening = openOn(db, async () => undefined)
  await expect(opening).rejects.toMatchObject({ code: 'INVALID_OPTION', option: 'db' })
  await expect(opening).rejects.toThrow(`got "Object": ${rule}`)
})

test('an object that cannot open a transaction is named in the error, without the password that it holds', async () => {
  class Pool {
    readonly options = { connectionString: 'postgres://app:secret@localhost/app' }
  }
  await expect(openOn(new Pool(), async () => undefined)).rejects.toThrow(
    'got "Pool": pass an object',
  )
})
