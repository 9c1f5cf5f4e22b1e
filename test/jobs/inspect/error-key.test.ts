// @module-tag slow
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { recordError } from '../../../src/core/recorded-error.ts'
import { defineJob, InvalidOptionError } from '../../../src/index.ts'
import type { ErrorKey, Mill } from '../../../src/index.ts'
import { errorFieldsOf, errorKey } from '../../../src/jobs/inspect/dead/error-key.ts'
import { withoutVariables, withoutVariablesSql } from '../../../src/core/message-rules.ts'
import { ownFrame } from '../../../src/jobs/stats/failures.ts'
import { collect } from '../../support/collect.ts'
import { setup } from '../../support/mill.ts'
import { startPglite } from '../../support/pglite.ts'
import { CAUSES, thrown } from './error-samples.ts'

test.each<[message: string, key: string]>([
  ['rate limit exceeded', 'rate limit exceeded'],
  ['status 503 after 1200 ms', 'status 503 after # ms'],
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
  [`a${'b1'.repeat(600)}`, '<id>'],
  ['a\u0001b\u0002503', 'a b #'],
])('the message %j counts as %j, in JavaScript and in SQL', async (message, expected) => {
  const recorded = recordError(thrown('HttpError', message))
  const key = errorKey(recorded)
  expect(key).toEqual({ name: 'HttpError', message: expected, exact: true })
  expect(errorKey(key)).toEqual(key)
  await using t = await setup()
  const { rows } = await t.sql.query(
    `select k.name, ${withoutVariablesSql('k.message')} as message from (select $1::json as error) x cross join lateral (${errorFieldsOf('x.error', 'null::text')}) k`,
    [JSON.stringify(recorded)],
  )
  expect(rows).toEqual([{ name: 'HttpError', message: expected }])
})

const call = defineJob('call', { retry: { failures: 1 } })

/** Makes a dead job for each error, and returns their ids. */
async function die(mill: Mill, errors: readonly Error[]): Promise<string[]> {
  await mill.enqueueMany(
    call,
    errors.map(() => undefined),
  )
  const handles = await mill.claim({ kinds: [call], limit: errors.length })
  await Promise.all(handles.map((handle, at) => handle.fail(errors[at])))
  return handles.map(({ id }) => id)
}

async function selected(mill: Mill, error: ErrorKey): Promise<Set<string>> {
  return new Set((await collect(mill.jobs.dead({ error }))).map(({ id }) => id))
}

test('each cause is one group, and its key selects exactly its jobs', async () => {
  await using t = await setup()
  const jobs: string[][] = []
  for (const [, errors] of CAUSES) jobs.push(await die(t.mill, errors))
  const { groups } = await t.mill.jobs.failures()
  const listed = await collect(t.mill.jobs.dead())
  for (const [at, [message]] of CAUSES.entries()) {
    const ids = new Set(jobs[at])
    const group = groups.find(({ example }) => ids.has(example))
    expect(group).toMatchObject({ error: { message }, dead: ids.size })
    const keys = listed.flatMap(({ id, error }) =>
      ids.has(id) && error !== null ? [errorKey(error)] : [],
    )
    expect(keys).toContainEqual(group?.error)
    for (const key of keys) expect([key, await selected(t.mill, key)]).toEqual([key, ids])
    // As on the command line, which has only the text.
    const byText = await selected(t.mill, { name: group?.error.name ?? '', message })
    expect([...byText]).toEqual(expect.arrayContaining([...ids]))
  }
  for (const { error, dead } of groups) {
    expect(await t.mill.jobs.retry({ state: 'dead', error })).toMatchObject({ applied: dead })
  }
})

test.each([
  ['no mailbox ada@example.org', 'no mailbox ada@example.org', 'no mailbox bo@example.org'],
  ['GET /users/#/orders failed', 'GET /users/7/orders failed', 'GET /users/7/bills failed'],
  ['connect to #.#.#.#:#', 'connect to 10.0.0.1:80', 'connect to [::1]:80'],
  ['invoice A# not found', 'invoice A1234567 not found', 'invoice B1234567 not found'],
  ['unknown account #', 'unknown account 4711', 'unknown account 9f8e7d6c5b'],
  ['unknown account 17', 'unknown account 4711', 'unknown account 9f8e7d6c5b'],
  ['no job #', 'no job 01ARZ3NDEKTSV4RRFFQ69G5FAV', 'no job here'],
])('the written filter %j selects %j, but not %j', async (message, wanted, other) => {
  await using t = await setup()
  const [id] = await die(t.mill, [thrown('Error', wanted), thrown('Error', other)])
  expect(await selected(t.mill, { name: 'Error', message })).toEqual(new Set([id]))
})

test('in a filter # matches any number, and a status or a code restricts it', async () => {
  await using t = await setup()
  const [denied, down, reset] = await die(t.mill, [
    thrown('Error', 'status 401 for ada@example.org, order 1', { status: 401 }),
    thrown('Error', 'status 503 for ada@example.org, order 2', { status: 503 }),
    thrown('Error', 'status 0 for bo@example.org, order 3', { code: 'ECONNRESET' }),
  ])
  const any = 'status # for <email>, order #'
  for (const [filter, expected] of [
    [{ message: any }, [denied, down, reset]],
    [{ message: 'status # for ada@example.org, order #' }, [denied, down]],
    [{ message: 'status 503 for ada@example.org, order 77' }, [down]],
    [{ message: 'status 401 for <email>, order #' }, [denied]],
    [{ message: any, status: 503 }, [down]],
    [{ message: any, status: null }, [reset]],
    [{ message: any, code: null }, [denied, down]],
    [{ message: any, code: 'ECONNRESET' }, [reset]],
    [{ message: '<email>|.*' }, []],
  ] as const) {
    const found = await selected(t.mill, { name: 'Error', ...filter })
    expect([filter, found]).toEqual([filter, new Set(expected)])
  }
})

test.each<object>([
  { status: '503' },
  { code: 7 },
  { code: 'a\u0000' },
  { exact: 'yes' },
  { causes: 1 },
  { causes: [null] },
])('a filter by an error with %j is rejected', async (fields) => {
  await using t = await setup()
  const error = { name: 'Error', message: 'no', ...fields }
  expect(() => t.mill.jobs.dead({ error })).toThrow(InvalidOptionError)
})

const PIECES = [
  ...'Bearer |Basic |YWRhOnB3MTIz|eyJhbGciOiJI'.split('|'),
  ...String.raw`status Status_code HTTP http/1.1 code with got rows ms 503 404 200 50 7 Bad not found cus_ _ - . : :: ::1 ::ffff: / // ? @ # [ ] { ( ) " ' = , < > <id> \ 0x`.split(
    ' ',
  ),
  ...'a f Z ſ K é ５ 😀 fe80 dead beef 10.0.0.1 N4fR8Lw QxTbLmWzKpRs https://a.test a@b.co 01ARZ3NDEKTSV4RRFFQ69G5FAV 3f2504e0-4f89-11d3-9a0c-0305e82c3301'.split(
    ' ',
  ),
  ...Array.from('     \t\r\n`\u00a0\u0001\u0002'),
  ': ',
  '[\n',
  'x'.repeat(180),
]
const piece = fc.oneof(
  { weight: 6, arbitrary: fc.constantFrom(...PIECES) },
  fc.stringMatching(/^[A-Za-z0-9]{1,18}$/),
  fc.stringMatching(/^[0-9a-f:.]{1,12}$/),
)
const messages = fc.array(piece, { maxLength: 16, size: 'max' }).map((pieces) => pieces.join(''))

test.each(['PostgreSQL', 'PGlite'])(
  '%s computes the same keys as JavaScript for random messages',
  async (engine) => {
    await using t = await setup()
    await using pglite = engine === 'PGlite' ? await startPglite() : undefined
    const texts = await fc.sample(messages, { seed: 1, numRuns: 4_000 })
    const text = `select ${withoutVariablesSql('m')} as key from json_array_elements_text($1::text::json) m`
    const values = [JSON.stringify(texts)]
    const { rows } = await (pglite === undefined
      ? t.sql.query(text, values)
      : pglite.query(text, values))
    for (const [at, message] of texts.entries()) {
      expect({ message, ...Object(rows[at]) }).toEqual({
        message,
        key: withoutVariables(message),
      })
    }
  },
)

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
