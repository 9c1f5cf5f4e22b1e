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
  const edited = { state: 'hidden', token: 'new', link: 'https://a.test/' }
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
