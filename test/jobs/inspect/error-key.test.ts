import { expect, test } from 'vitest'
import { recordError } from '../../../src/core/recorded-error.ts'
import { errorKey, errorKeyOf } from '../../../src/jobs/inspect/error-key.ts'
import { ownFrame } from '../../../src/jobs/stats/failures.ts'
import { setup } from '../../support/mill.ts'

const named = (name: string, message: string): Error => Object.assign(new Error(message), { name })

test.each<[message: string, key: string]>([
  ['rate limit exceeded', 'rate limit exceeded'],
  ['status 503 after 1200 ms', 'status # after # ms'],
  ['', ''],
  ['   ', ''],
  ['\n\nInvalid `prisma.user.create()` call:\r\n  at 12', 'Invalid `prisma.user.create()` call:'],
  ['order 3f2504e0-4f89-11d3-9a0c-0305e82c3301 is closed', 'order # is closed'],
  ['no job 01ARZ3NDEKTSV4RRFFQ69G5FAV', 'no job #'],
  ['expected (a|b)* [x] $1 \\d+ %s {{id}}', 'expected (a|b)* [x] $# \\d+ %s {{id}}'],
  ['Größe ５ 😀 zu groß', 'Größe ５ 😀 zu groß'],
  [`${'😀'.repeat(300)}1`, '😀'.repeat(200)],
  [`${'x'.repeat(150)} ${'7'.repeat(300)} y`, `${'x'.repeat(150)} # y`],
  ['1'.repeat(30), '#'],
  [`a${'b1'.repeat(5_000)}`, 'a' + 'b#'.repeat(99) + 'b'],
])('the message %j counts as %j, in JavaScript and in SQL', async (message, expected) => {
  const recorded = recordError(named('HttpError', message))
  const key = errorKey(recorded)
  expect(key).toEqual({ name: 'HttpError', message: expected })
  expect(errorKey(key)).toEqual(key)
  await using t = await setup()
  const { rows } = await t.sql.query(
    `select k.* from (select $1::json as error) x cross join lateral (${errorKeyOf('x.error', 'null::text')}) k`,
    [JSON.stringify(recorded)],
  )
  expect(rows).toEqual([key])
})

test('the frame of a stack is the first line outside of Node.js and node_modules', () => {
  const stack = [
    'Error: at home',
    '  at the door',
    '    at new Promise (<anonymous>)',
    '    at process.processTicksAndRejections (node:internal/process/task_queues:105:5)',
    '    at Stripe.send (C:\\app\\node_modules\\stripe\\index.js:1:2)',
    '    at async charge (file:///app/dist/billing/charge.js:88:11)',
    '    at /app/dist/work.js:1:1',
  ].join('\n')
  expect(ownFrame(stack)).toBe('at async charge (file:///app/dist/billing/charge.js:88:11)')
  expect(ownFrame('Error: no\n    at node:internal/x:1:2')).toBe(null)
  expect(ownFrame('')).toBe(null)
  expect(ownFrame(null)).toBe(null)
})
