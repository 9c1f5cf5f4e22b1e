import { expect, test } from 'vitest'
import { z } from 'zod'
import { decodeJson, encodeJson, stringifyJson } from '../../src/core/json.ts'
import {
  defineHandlers,
  defineJob,
  defineStream,
  jsonOf,
  JsonText,
  typed,
} from '../../src/index.ts'
import { runHandler } from '../../src/testing/index.ts'
import { InputHash } from '../../src/worker/steps/input-hash.ts'
import { setup } from '../support/mill.ts'

const ID = 1234567890123456789n
const ROW = new JsonText(`{"id":${ID}}`)

test.each<[string, unknown]>([
  ['9007199254740993', 9007199254740993n],
  [`{"a\\\\": [1, -${ID}], "b": "${ID}"}`, { 'a\\': [1, -ID], b: String(ID) }],
  ['9'.repeat(400), 10n ** 400n - 1n],
  ['9007199254740992', 2 ** 53],
  ['1000000000000000000000000', 1e24],
  [JSON.stringify([2 ** 60, 1e20, 1e21, 0.1 + 0.2]), [2 ** 60, 1e20, 1e21, 0.1 + 0.2]],
  [`["${ID}", "a\\": ${ID}"]`, [String(ID), `a": ${ID}`]],
  [`[${ID}.5, ${ID}e2, 1e-${ID}]`, [Number(`${ID}.5`), Number(`${ID}e2`), 0]],
  [`{"a":${ID},"a":1,"b":1,"b":${ID}}`, { a: 1, b: ID }],
  [`{"__proto__":${ID}}`, Object.fromEntries([['__proto__', ID]])],
])('%s keeps its digits', (json, expected) => {
  expect(decodeJson(json)).toEqual(expected)
})

test.each([encodeJson, stringifyJson])('%o writes a bigint only if it comes back', (encode) => {
  expect(encode({ ids: [ID, -ID], text: 'a' })).toBe(`{"ids":[${ID},-${ID}],"text":"a"}`)
  expect(() => encode({ id: 7n })).toThrow('id: JSON has no bigint')
})

test('the hash of a call is the one that 0.7.0 recorded for the rounded input', () => {
  const rounded = JSON.stringify(ROW)
  expect(new InputHash('a').add(ROW.text).text).toBe(new InputHash('a').add(rounded).text)
})

test('a 64-bit id from SQL stays exact, wherever the handler passes it', async () => {
  await using t = await setup()
  const row = typed<unknown>()
  const echo = defineJob('echo', { input: jsonOf<unknown>(), result: row })
  const order = defineJob('order', {
    input: row,
    result: row,
    carry: (input) => ({ input }),
    signals: { paid: row },
  })
  const orders = defineStream('orders', { data: row })
  const data = `jsonb_build_object('id', ${ID})`
  const { rows } = await t.sql.query(`select add_job('order', ${data}, queue => 'default') as id`)
  await t.sql.query(`select send_signal('order', 'paid', ${data}, job_id => $1)`, [rows[0].id])
  await t.mill
    .worker()
    .handle(echo, (input) => input)
    .handle(order, async (input, run) => [
      run.carry.input,
      await run.waitFor('paid'),
      await run.step('keep', () => input),
      await run.call(echo, input),
      await run.step('publish', () => t.mill.publish(orders, input).then(() => input)),
    ])
    .start()
  const exact = { id: ID }
  expect(await t.mill.jobs.wait(rows[0].id)).toMatchObject({
    input: exact,
    result: [exact, exact, exact, exact, exact],
  })
  await expect.poll(() => t.mill.streams.read(orders)).toMatchObject([{ data: exact }])
})

test('a schema that expects a number names the integer', async () => {
  const kind = defineJob('count', { input: z.object({ id: z.number() }) })
  const handlers = defineHandlers().handle(kind, () => undefined)
  await expect(runHandler(handlers, kind, Object(ROW))).rejects.toThrow(
    new RegExp(`id: .*the integer ${ID} is a bigint.*id::text`),
  )
})

test('a run that fails because of the bigint has a note that names the integer', async () => {
  const kind = defineJob('count', { input: typed<{ id: number }>() })
  const handlers = defineHandlers().handle(kind, ({ id }) => void (id + 1))
  expect(await runHandler(handlers, kind, Object(ROW))).toMatchObject({
    outcome: 'retried',
    note: expect.stringContaining(`the integer ${ID} is a bigint`),
  })
})
