import { expect, test } from 'vitest'
import { defineJob, JsonText, typed } from '../../src/index.ts'
import { setup } from '../support/mill.ts'

const charge = defineJob('charge', { input: typed<unknown>() })

test('a payload with U+0000 does not break queries that read its fields with readable()', async () => {
  await using t = await setup()
  await t.mill.enqueueMany(charge, [{ invoice: 'A-1' }, { invoice: 'A-2\u0000', note: '\uD800' }])

  const plain = t.sql.query(`select payload ->> 'invoice' from ${t.schema}.all_jobs`)
  await expect(plain).rejects.toThrow('unsupported Unicode escape sequence')

  const { rows } = await t.sql.query(
    `select ${t.schema}.readable(payload) ->> 'invoice' as invoice from ${t.schema}.all_jobs order by id`,
  )
  expect(rows).toEqual([{ invoice: 'A-1' }, { invoice: 'A-2\uFFFD' }])
})

test.each([
  [String.raw`{"a": 1.0,"a":"\n\"é"}`, String.raw`{"a": 1.0,"a":"\n\"é"}`],
  [String.raw`"\u0000\u0000"`, String.raw`"\ufffd\ufffd"`],
  [String.raw`"\\u0000"`, String.raw`"\\u0000"`],
  [String.raw`"\\\u0000"`, String.raw`"\\\ufffd"`],
  [String.raw`"\ud83d\ude00 \uD83D"`, String.raw`"\ud83d\ude00 \ufffd"`],
  [String.raw`"\ud800\ud83d\ude00\udc00"`, String.raw`"\ufffd\ud83d\ude00\ufffd"`],
  [String.raw`"\\ud800\udc00"`, String.raw`"\\ud800\ufffd"`],
])('readable() turns %s into %s', async (text, readable) => {
  await using t = await setup()
  await t.mill.enqueue(charge, new JsonText(text))
  const { rows } = await t.sql.query(
    `select ${t.schema}.readable(payload)::text as text, ${t.schema}.readable(payload)::jsonb is not null as is_read from ${t.schema}.all_jobs`,
  )
  expect(rows).toEqual([{ text: readable, is_read: true }])
})
