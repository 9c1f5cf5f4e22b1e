import { defineJob, typed } from 'millrace'
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { boardOf } from './board.ts'

const publish = defineJob('publish', { input: typed<unknown>() })

test('the real value "hidden" is an ordinary value, also beside a secret', async () => {
  await using t = await setup()
  const board = boardOf(t.mill)
  const link = 'https://a.test/hidden-gems?token=t0p'
  const { id } = await t.mill.enqueue(publish, { state: 'hidden', token: 't0p', link })
  const edited = { state: 'hidden', was: 'hidden', token: 'new', link: 'https://a.test/' }
  const copied = await board.post('api/jobs/copy', { id, input: JSON.stringify(edited) })
  expect(copied).toMatchObject({ status: 200 })

  const { text, redacted } = Object((await board.get(`api/jobs/${id}`)).json).job.input
  expect(redacted.map(([start, end]: number[]) => text.slice(start, end))).toEqual([
    '"hidden"',
    '"https://a.test/hidden-gems?token=hidden"',
  ])
  expect(text.slice(0, redacted[0][0])).toBe('{"state":"hidden","token":')

  const search = async (words: string) =>
    (await board.post('api/jobs/query', { search: words })).json
  expect(await search('hidden-gems')).toMatchObject({ items: [{ id }] })
  expect(await search('text: token=hidden')).toMatchObject({ items: [] })
})

test.each<readonly [what: string, stored: unknown, edited: unknown]>([
  ['in its place', { token: 't0p', n: 1 }, { token: 'hidden', n: 2 }],
  ['under a new name', { token: 't0p' }, { apiKey: 'hidden' }],
  ['in a moved item', [{ token: 't0p' }], [{ token: 'new' }, { token: 'hidden' }]],
  ['in an edited link', { url: '/a?token=t0p' }, { url: '/b?token=hidden' }],
  ['beside the real value', ['hidden', 'sk_live_12345678'], ['hidden', 'hidden', 'more']],
])('a copy is refused with a placeholder %s', async (_what, stored, edited) => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(publish, stored)
  const input = JSON.stringify(edited)
  expect(await boardOf(t.mill).post('api/jobs/copy', { id, input })).toMatchObject({
    status: 400,
    text: expect.stringContaining('hides a secret'),
  })
})
