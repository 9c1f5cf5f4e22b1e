import { defineJob, typed } from 'millrace'
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { boardOf } from './board.ts'

const greet = defineJob('greet', { input: typed<unknown>() })

test('a search for text ignores case, but finds no hidden value', async () => {
  await using t = await setup()
  const board = boardOf(t.mill)
  const input = { name: 'Ada Lovelace', cities: 'München, Москва, ΟΔΟΣΑ (old)', token: 'Hunter' }
  const { id } = await t.mill.enqueue(greet, input, { dedup: 'Ärger-A' })
  await t.mill.enqueue(greet, { name: 'Grace' })
  const found = async (search: string): Promise<unknown> =>
    Object((await board.post('api/jobs/query', { search })).json).items.map(
      (job: { id: string }) => job.id,
    )
  for (const search of ['ada LOVE', 'MÜNCHEN', 'москва', 'οδος', 'οδοσα (OLD', 'Ärger-a'])
    expect(await found(search), `for ${search}`).toEqual([id])
  for (const search of ['hunter', 'name=ada lovelace'])
    expect(await found(search), `for ${search}`).toEqual([])
})
