// @module-tag slow
import { expect, test } from 'vitest'
import { compareWithModel } from './crashes.ts'

// `npm run test:long` draws more, and `npm run torture -- workflows` kills real processes.
test('random workflows whose workers crash have the effects and results of a model that never crashes', async () => {
  const { violations, crashes } = await compareWithModel({ seed: 1, workers: 8 })

  expect(violations).toEqual([])
  expect(crashes).toBeGreaterThan(0)
})
