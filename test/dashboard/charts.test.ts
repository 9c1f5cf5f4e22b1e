import { defineJob } from 'millrace'
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { boardOf } from './board.ts'

test('viewers share the response for a range, a queue and a kind', async () => {
  await using t = await setup()
  const { get } = boardOf(t.mill, { access: () => 'view' })
  const count = () =>
    t.sql.query(
      `insert into rollups (at, queue, kind, enqueued, completed, failed) values (now(), 'mail', 'letter', 1, 7, 0)`,
    )
  const route = 'api/charts?last=7d&queue=mail&kind=letter'
  await count()
  const first = await get(route)
  await count()
  expect(first.json).toMatchObject({ everyMs: 7_200_000 })
  expect(first.text).toContain('"completed":7,')
  expect((await get(route)).text).toBe(first.text)
  expect((await get('api/charts?last=7d&queue=mail')).text).toContain('"completed":14,')
})

test(
  'the kinds to choose from include those without jobs, and those that were not counted yet',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await t.sql.query(
      `insert into rollups (at, queue, kind, enqueued, completed, failed) values (now() - interval '9 days', 'mail', 'letter', 1, 1, 0)`,
    )
    await t.mill.enqueue(defineJob('visit'))
    const { json } = await boardOf(t.mill).get('api/charts/kinds')
    expect(json).toMatchObject({
      kinds: expect.arrayContaining([
        { queue: 'mail', kind: 'letter' },
        { queue: 'default', kind: 'visit' },
      ]),
    })
  },
)

test.each([
  ['last=1y', 'one of 1h, 6h, 24h, 7d, 30d, 90d'],
  ['queue=', 'blank'],
  ['kind=a&kind=b', 'a single string'],
  ['kind=%00', 'kind'],
  [`queue=${'q'.repeat(201)}`, '200'],
  ['every=1m', 'It takes last, queue, kind'],
])('the charts reject bad parameters (%#)', { tags: ['slow'] }, async (query, cure) => {
  await using t = await setup()
  const { status, text } = await boardOf(t.mill).get(`api/charts?${query}`)
  expect([status, text]).toEqual([400, expect.stringContaining(cure)])
})
