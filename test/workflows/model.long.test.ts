import { expect, test } from 'vitest'
import { compareWithModel } from './crashes.ts'

test.each([2, 3])(
  'many random workflows whose workers crash have the effects and results of the model, seed %i',
  async (seed) => {
    const { violations, crashes } = await compareWithModel({ seed, workers: 40 })

    expect(violations).toEqual([])
    expect(crashes).toBeGreaterThan(10)
  },
)
