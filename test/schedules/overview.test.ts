import { expect, test } from 'vitest'
import { defineJob } from 'millrace'
import { manualSetup } from '../support/mill.ts'

test('the overview has the next times and the last job of each requested schedule', async () => {
  await using at = await manualSetup()
  const { schedules } = at.mill
  const kind = defineJob('sweep')
  for (const name of ['a', 'b', 'c'])
    await at.mill.schedule(name, { every: '1h', kind, overlap: 'allow' })
  const { id } = await schedules.runNow('b')

  expect(await schedules.overview(['b', 'a', 'unknown'])).toMatchObject([
    { name: 'a', next: await schedules.next('a'), lastJob: null },
    { name: 'b', lastJob: { id, state: 'pending' } },
  ])
})
