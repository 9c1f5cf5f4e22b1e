import { expect, test } from 'vitest'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import {
  boundTransaction,
  endTransaction,
} from '../../../src/worker/transaction/transaction-statements.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { sessionOn } from '../../support/migrated.ts'

const bound = bind(boundTransaction, { idle_ms: '60000' }, createNamespace())

/** What another session needs to identify the open transaction. */
function known(row: Readonly<Record<string, unknown>> | undefined) {
  return { pid: Number(row?.['pid']), began: String(row?.['began']) }
}

test('a transaction that must be rolled back is ended, but not a later one on its connection', async () => {
  const url = await databaseOfFile()
  await using session = await sessionOn(url)
  await using other = await sessionOn(url)
  const end = (transaction: { pid: number; began: string }) =>
    other.query(bind(endTransaction, transaction, createNamespace()))

  const over = await session.transaction(async (transaction) => {
    const [row] = await transaction.query(bound)
    return known(row)
  })
  // Behind a pooler this would be a transaction of another client.
  await session.transaction(async (transaction) => {
    expect(await end(over)).toEqual([])
    await transaction.query(bound)
  })
  const doomed = session.transaction(async (transaction) => {
    const [row] = await transaction.query(bound)
    expect(await end(known(row))).toEqual([{ ended: true }])
    await transaction.query(bound)
  })
  await expect(doomed).rejects.toMatchObject({ code: 'DATABASE', retryable: true })
})
