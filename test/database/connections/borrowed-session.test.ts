import { expect, onTestFinished, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { createEngine } from '../../../src/database/connect.ts'
import { createBorrowedSender } from '../../../src/database/connections/lock-timeout.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { NOON } from '../../support/mill.ts'

test('a statement on a shared connection succeeds after a pooler has lost its prepared form', async () => {
  const engine = await createEngine(await databaseOfFile())
  onTestFinished(() => engine.close())
  await using session = await engine.connect({ purpose: 'test', timeoutMs: 10_000 })
  const sender = createBorrowedSender(session, { clock: createManualClock(NOON), timeoutMs: 0 })
  const query = { name: 'one', text: 'select $1::int as one', values: [1] }
  await sender.query(query)
  await session.execute('deallocate all')
  expect(await sender.query(query)).toEqual([{ one: 1 }])
})
