// @module-tag slow
import { expect, test } from 'vitest'
import { databaseOfFile } from '../support/file-database.ts'
import { actionSpecsOfKey } from './lifecycle-actions.ts'
import { createLifecycleMill } from './lifecycle-mill.ts'
import { checkAgainstModel } from './lifecycle-property.ts'

// The same sequences each time. `npm run test:long` draws many more, and `npm run torture --
// lifecycle` uses other seeds.
test('jobs behave as the model says, whatever is done to them, one after another or two at once', async () => {
  await using mill = await createLifecycleMill(await databaseOfFile())
  const counts = await checkAgainstModel(mill, { sequences: 20, maxActions: 40, seed: 1 })
  expect(counts.sequences).toBe(20)
})

test.each(['rerun', 'live', 'debounced', 'folds'] as const)(
  'the jobs of one key of the kind %s keep its promises',
  async (kind) => {
    await using mill = await createLifecycleMill(await databaseOfFile())
    const actions = actionSpecsOfKey(kind)
    const counts = await checkAgainstModel(mill, {
      sequences: 10,
      maxActions: 80,
      seed: 1,
      actions,
    })
    expect(counts.runs).toBeGreaterThan(10)
  },
)
