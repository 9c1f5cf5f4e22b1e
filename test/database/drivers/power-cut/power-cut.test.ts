import { expect, test } from 'vitest'
import { createTrial } from './trial.ts'

test('a new directory keeps every commit through a power cut, also after maintenance', async () => {
  using trial = createTrial(1)
  const mill = await trial.open()
  await trial.maintain(mill)
  await trial.enqueue(mill)
  trial.cutNow('nothing')
  await mill.close()
  expect(await trial.verify()).toEqual({ cuts: 1, problems: [] })
})

test('open() syncs what another owner has written since the last sync', async () => {
  using trial = createTrial(2)
  await (await trial.open()).close()
  await trial.enqueueUnsynced()
  const mill = await trial.open()
  trial.cutNow('names')
  await mill.close()
  expect(await trial.verify()).toEqual({ cuts: 1, problems: [] })
})

test('open() syncs a directory that was never synced', { tags: ['slow'] }, async () => {
  using trial = createTrial(3)
  await trial.enqueueUnsynced()
  trial.cutNow('nothing')
  const mill = await trial.open()
  trial.cutNow('pages')
  await mill.close()
  expect(await trial.verify()).toEqual({
    cuts: 2,
    problems: ['after 1 commits, nothing: lost 1 commits'],
  })
})
