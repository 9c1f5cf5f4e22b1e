import postgres from 'postgres'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { jsonOf } from 'millrace'
import { setup } from '../support/mill.ts'
import { notices } from '../support/notices.ts'
import { endOf, startFlow } from './flows.ts'

test('a step returns the public fields of a result of pg, also in a replay', async () => {
  await using t = await setup()
  using log = notices(t.schema)
  const text = 'select 5 as cents'
  const seen: unknown[] = []
  const id = await startFlow(t.mill, async (run) => {
    seen.push([
      await run.step('plain', () => t.sql.query(text)),
      await run.step('arrays', () => t.sql.query({ text, rowMode: 'array' })),
      await run.step('several', () => t.sql.query(`${text}; ${text}`)),
      await run.step('spread', async () => ({ ...(await t.sql.query(text)), _id: 1 })),
      await run.transaction('nested', async () => ({ _types: [await t.sql.query(text)] })),
    ])
    return run.number === 1 ? run.pause({ for: 1 }) : 'done'
  })
  expect(await endOf(t, id)).toBe('done')

  const fields = [expect.objectContaining({ name: 'cents', dataTypeID: 23 })]
  const result = { command: 'SELECT', rowCount: 1, oid: null, rows: [{ cents: 5 }], fields }
  const values = [
    result,
    { ...result, rows: [[5]] },
    [result, result],
    { ...result, _id: 1 },
    { _types: [result] },
  ]
  expect(seen).toEqual([values, values])
  expect(log.facts.filter(({ code }) => code === 'lost-data')).toEqual([])
})

test('a row that JSON cannot hold is still rejected', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, (run) =>
    run.step('read', () => t.sql.query(`select 'NaN'::float8 as n`)),
  )
  expect(await endOf(t, id)).toMatch(/^dead.*rows\[0\]\.n: JSON cannot hold NaN/)
})

test('a step warns about a changed Date, Decimal or count, but not after the rewrites', async () => {
  await using t = await setup()
  using log = notices(t.schema)
  const sql = postgres(t.url, { max: 1 })
  onTestFinished(() => sql.end())
  const read = () => t.sql.query('select to_timestamp(0) as at')
  const update = () => sql`update ${sql(t.schema)}.ready set run = 1 where false`
  const decimal: unknown = { [Symbol.toStringTag]: 'Decimal', toJSON: () => '19.9' }
  const restored = z.object({ rows: z.array(z.object({ at: z.coerce.date() })) })
  const id = await startFlow(t.mill, async (run) => {
    await run.step('accepted', read, { result: jsonOf() })
    await run.step('restored', read, { result: restored })
    await run.step('only count', async () => (await update()).count)
    await run.step('only rows', async () => [...(await update())])
    return [
      (await run.step('date', read)).rows,
      await run.step('decimal', () => decimal),
      await run.step('count', async () => ({ paid: await update() })),
    ]
  })

  expect(await endOf(t, id)).toEqual([[{ at: '1970-01-01T00:00:00.000Z' }], '19.9', { paid: [] }])
  const warned = log.facts.filter(({ code }) => code === 'lost-data').map(({ step }) => step)
  expect(warned).toEqual(['date', 'decimal', 'count'])
})
