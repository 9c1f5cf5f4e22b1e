import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Lane } from '../../../src/database/connections/executor.ts'
import { createConnectionShortage } from '../../../src/database/connections/connection-shortage.ts'
import { translateError } from '../../../src/database/drivers/errors/translate-error.ts'
import { DatabaseError } from '../../../src/errors.ts'
import { boundTransaction } from '../../../src/worker/transaction/transaction-statements.ts'
import { executorOn } from '../../support/executor.ts'
import { setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { createSmallRole } from '../../support/small-role.ts'

async function sessionOf(lane: Lane): Promise<number | undefined> {
  const [row] = await lane.run(boundTransaction, { idle_ms: '0' })
  return row?.pid
}

test('large records delay renewals only if the server allows no other connection', async () => {
  await using fixture = await setup()
  await using role = await createSmallRole(fixture, 2)
  await using executor = await executorOn({ url: role.url, schema: fixture.schema })
  const renewals = await sessionOf(executor.lane('renew'))
  const claims = await sessionOf(executor.lane('claim'))
  expect(await sessionOf(executor.lane('settle large'))).toBe(claims)
  await role.takeOver('claim')
  expect(await sessionOf(executor.lane('settle large'))).toBe(renewals)
})

test('lists delay other reads, and no enqueue, if the server allows no other connection', async () => {
  await using fixture = await setup()
  await using role = await createSmallRole(fixture, 2)
  await using executor = await executorOn({ url: role.url, schema: fixture.schema })
  const enqueues = await sessionOf(executor.lane('enqueue'))
  const reads = await sessionOf(executor.lane('read'))
  expect(reads).not.toBe(enqueues)
  expect(await sessionOf(executor.lane('look'))).toBe(reads)
})

test('a shortage of connections is logged once while it lasts, and the next one again', () => {
  using logged = notices('short')
  const clock = createManualClock(0)
  const { warn } = createConnectionShortage({
    origin: { schema: 'short', prefix: '' },
    clock,
    lanes: new Map(),
  })
  const facts = { sqlstate: '53300', statement: null, retryable: true, outcomeUnknown: false }
  const rejected = new DatabaseError('too many connections', facts)
  for (let minutes = 0; minutes < 60; minutes += 5) {
    warn('read', rejected)
    clock.advance(300_000)
  }
  expect(logged.messages).toHaveLength(1)
  clock.advance(3_600_000)
  warn('read', rejected)
  expect(logged.messages).toHaveLength(2)
})

test.each([
  { code: 'ECONNREFUSED', warnings: 0 },
  { code: '57P03', severity: 'FATAL', warnings: 0 },
  { code: '08P01', severity: 'FATAL', message: '(server_login_retry)', warnings: 0 },
  { code: '53300', severity: 'FATAL', warnings: 1 },
])('a connection that fails with $code causes $warnings warnings of a shortage', (fields) => {
  using logged = notices('short')
  const origin = { schema: 'short', prefix: '' }
  const { warn } = createConnectionShortage({
    origin,
    clock: createManualClock(0),
    lanes: new Map(),
  })
  const error = Object.assign(new Error('failed'), fields)
  warn('read', translateError(error, { statement: null, mayHaveApplied: false }))
  expect(logged.messages).toHaveLength(fields.warnings)
})
