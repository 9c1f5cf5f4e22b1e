import { expect, test } from 'vitest'
import { databaseOfFile } from '../support/file-database.ts'
import { createLifecycleMill } from './lifecycle-mill.ts'
import { checkAgainstModel } from './lifecycle-property.ts'

// With another seed than `npm test`, and the same each time.
test('in many sequences of actions jobs behave as the model says', async () => {
  await using mill = await createLifecycleMill(await databaseOfFile())
  const sequences = 100
  const counts = await checkAgainstModel(mill, { sequences, maxActions: 40, seed: 2 })
  expect(counts.sequences).toBe(sequences)
})
