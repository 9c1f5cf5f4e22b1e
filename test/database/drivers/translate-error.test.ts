import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { translateError } from '../../../src/database/drivers/errors/translate-error.ts'
import { isCausedByOneRow } from '../../../src/database/connections/bisect-batch.ts'
import { isRetryableWhileLeased } from '../../../src/database/connections/with-retries.ts'
import { DatabaseError } from '../../../src/errors.ts'

const sent = { statement: 'claim', mayHaveApplied: true }

function coded(code: string, message = 'words'): Error {
  return Object.assign(new Error(message), { code })
}

test.each([
  // code, retryable, outcome unknown
  ['08006', true, true],
  ['08P01', true, true],
  ['25006', true, false],
  ['25P02', false, false],
  ['25P03', true, true],
  ['40001', true, false],
  ['40P01', true, false],
  ['53300', true, false],
  ['53100', true, false],
  ['55P03', true, false],
  ['57014', true, false],
  ['57P01', true, true],
  ['57P02', true, true],
  ['57P03', true, true],
  ['57P05', true, true],
  ['22P02', false, false],
  ['23505', false, false],
  ['28P01', false, false],
  ['42P01', false, false],
  ['P0001', false, false],
  ['XX000', false, false],
])('SQLSTATE %s: retryable %s, unknown %s', (code, retryable, outcomeUnknown) => {
  expect(translateError(coded(code), sent)).toMatchObject({
    sqlstate: code,
    statement: 'claim',
    retryable,
    outcomeUnknown,
  })
})

test.each([
  // code, words, retryable
  ['53300', 'too many connections for role "app"', true],
  ['XX000', '(EMAXCONNSESSION) max clients reached in session mode', true],
  ['58000', 'could not get connection from the pool', true],
  ['XX000', 'Tenant or user not found', false],
  ['08P01', 'no such database: shop', false],
  ['28P01', 'password authentication failed for user "app"', false],
  ['28000', 'no pg_hba.conf entry', false],
  ['3D000', 'database "shop" does not exist', false],
  ['42501', 'permission denied for database "shop"', false],
])('a connection rejected with %s, %s: retryable %s', (code, message, retryable) => {
  const connecting = { statement: null, mayHaveApplied: false }
  const error = translateError(coded(code, message), connecting)
  expect(error).toMatchObject({ retryable, outcomeUnknown: false, unsent: true })
  expect(isCausedByOneRow(error)).toBe(false)
})

test.each([
  ['08P01', 'server login has been failing, cached error: password authentication failed'],
  ['28P01', 'password authentication failed for user "app"'],
])('a settlement that a pooler rejects with %s, %s is retried', (code, message) => {
  const rejected = (): Error => Object.assign(coded(code, message), { severity: 'FATAL' })
  const alone = translateError(rejected(), { statement: 'settle_runs', mayHaveApplied: true })
  expect(alone).toMatchObject({ outcomeUnknown: true, unsent: false })
  const inTransaction = translateError(rejected(), { statement: 'begin', mayHaveApplied: false })
  expect(inTransaction).toMatchObject({ outcomeUnknown: false, unsent: true })
  expect([alone, inTransaction].map(isRetryableWhileLeased)).toEqual([true, true])
})

const ON_NODE = 'while executing command on node-1:5432'

test.each([
  // code, routine, statement, whether a node was lost
  ['XX000', 'ReportResultError', 'commit', true],
  ['XX000', 'FinishRemoteTransactionPrepare', 'commit', true],
  ['XX000', 'CheckRemoteTransactionsHealth', 'commit', true],
  ['XX000', 'MarkRemoteTransactionFailed', 'commit', true],
  ['XX000', 'ReportResultError', 'run.transaction', false],
  ['XX000', 'exec_stmt_raise', 'commit', false],
  ['23505', 'ReportResultError', 'commit', false],
])('%s from %s in %s is a lost Citus node: %s', (code, routine, statement, isLost) => {
  const cause = Object.assign(coded(code), { routine, where: ON_NODE })
  const error = translateError(cause, { statement, mayHaveApplied: true })
  expect(error).toMatchObject({ sqlstate: code, retryable: isLost, outcomeUnknown: isLost })
})

test('an internal error that a function raises on a Citus node is not retried', () => {
  const where = `PL/pgSQL function check_order() line 1 at RAISE\n${ON_NODE}`
  const cause = Object.assign(coded('XX000'), { routine: 'ReportResultError', where })
  const error = translateError(cause, { statement: 'commit', mayHaveApplied: true })
  expect(error).toMatchObject({ retryable: false, outcomeUnknown: false })
})

test('if a pooler ends the session without a response, the outcome of the statement is unknown', () => {
  const full = Object.assign(coded('XX000', 'unable to check out connection'), {
    severity: 'FATAL',
  })
  const error = translateError(full, sent)
  expect(error).toMatchObject({ retryable: true, outcomeUnknown: true, unsent: false })
  expect(isCausedByOneRow(error)).toBe(false)
  expect(isCausedByOneRow(translateError(coded('XX000'), sent))).toBe(true)
})

test.each([
  coded('ECONNRESET'),
  coded('ECONNREFUSED'),
  coded('EPIPE'),
  coded('ETIMEDOUT'),
  coded('ENOTFOUND'),
  coded('CONNECTION_CLOSED'),
  coded('CONNECT_TIMEOUT'),
  new Error('Connection terminated'),
  new Error('Connection terminated unexpectedly'),
  new Error('timeout expired'),
  new Error('Client has encountered a connection error and is not queryable'),
  Object.assign(new AggregateError([], ''), { code: 'ECONNREFUSED' }),
])('$code $message is a lost connection', (error) => {
  expect(translateError(error, sent)).toMatchObject({
    sqlstate: null,
    retryable: true,
    outcomeUnknown: true,
    cause: error,
  })
})

test('an error without a message shows its code', () => {
  const error = Object.assign(new AggregateError([], ''), { code: 'ECONNREFUSED' })
  const { message } = translateError(error, { statement: null, mayHaveApplied: false })
  expect(message).toMatch(/^connecting to the database failed: ECONNREFUSED\. /)
})

test('a statement that was never sent has a known outcome', () => {
  const context = { statement: 'claim', mayHaveApplied: false }
  expect(translateError(coded('57P01'), context).outcomeUnknown).toBe(false)
  expect(translateError(coded('ECONNRESET'), context).outcomeUnknown).toBe(false)
})

test('detail, where and quoted values stay out of the message', () => {
  const error = Object.assign(coded('22P02', 'invalid input syntax for type json: "geheim"'), {
    detail: 'Token "geheim" is invalid.',
    where: 'JSON data, line 1: geheim',
  })
  expect(translateError(error, sent).message).not.toContain('geheim')
})

test("a query builder's wrapper around a lost connection is dropped, since it contains the parameters", () => {
  const driver = coded('ECONNRESET')
  const wrapped = new Error('Failed query: insert … params: geheim', { cause: driver })
  const translated = translateError(wrapped, sent)
  expect(translated).toMatchObject({ sqlstate: null, retryable: true, cause: driver })
  expect(inspect(translated)).not.toContain('geheim')
})

test('properties of the cause that contain values exist, but are not enumerable', () => {
  const driver = Object.assign(coded('23514', 'violates check'), {
    detail: 'row (geheim)',
    table: 'jobs',
  })
  const { cause } = translateError(driver, sent)
  expect(inspect(cause)).not.toContain('geheim')
  expect(inspect(cause)).toContain('jobs')
  expect(cause).toHaveProperty('detail', 'row (geheim)')
})

test("the driver's error is found inside the error of a query builder", () => {
  const driver = coded('23505', 'duplicate key')
  const wrapped = new Error('Failed query: insert … params: geheim', { cause: driver })
  const typeorm = Object.assign(new Error('QueryFailedError: geheim'), { driverError: driver })
  for (const error of [wrapped, typeorm]) {
    const translated = translateError(error, sent)
    expect(translated).toMatchObject({ sqlstate: '23505', cause: driver })
    expect(translated.message).not.toContain('geheim')
  }
})

test('a DatabaseError is passed on unchanged', () => {
  const error = translateError(coded('23505'), sent)
  expect(translateError(error, { statement: 'other', mayHaveApplied: false })).toBe(error)
})

test.each([undefined, null, 'text', 0, {}, new TypeError('x is not a function')])(
  'anything else (%s) is not retryable',
  (thrown) => {
    const error = translateError(thrown, sent)
    expect(error).toBeInstanceOf(DatabaseError)
    expect(error).toMatchObject({ sqlstate: null, retryable: false, outcomeUnknown: false })
  },
)

test('every message ends with what to do', () => {
  for (const code of [
    '08006',
    '22P02',
    '28P01',
    '3D000',
    '40001',
    '42501',
    '42P01',
    '53300',
    '57P01',
    'XX000',
  ]) {
    expect(translateError(coded(code), sent).message).toMatch(/(?:\.|migrate up)$/)
  }
})
