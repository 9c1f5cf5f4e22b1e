import { expect, test } from 'vitest'
import { isShortRun } from '../../../support/short-run.ts'
import { createTrial } from './trial.ts'

const SEEDS = isShortRun ? [1] : [1, 2, 3, 4, 5]
const cuts = (count: number): number => (isShortRun ? 1 : count)

test.each(SEEDS)(
  'power cuts at random moments lose no acknowledged commit (seed %i)',
  { timeout: 1_800_000 },
  async (seed) => {
    using trial = createTrial(seed)
    const first = await trial.cutDuring(cuts(6), () => trial.open())
    // In some trials the directory is old, so its creation does not matter.
    if (seed % 2 === 0) trial.settle()
    await trial.cutDuring(cuts(8), async () => {
      for (let count = 0; count < 20; count += 1) await trial.enqueue(first)
    })
    await trial.cutDuring(cuts(12), () => trial.maintain(first))
    await trial.enqueue(first)
    await trial.crash(first)

    const recovered = await trial.cutDuring(cuts(6), () => trial.open())
    await trial.enqueue(recovered)
    await trial.cutDuring(cuts(4), () => recovered.close())
    const migrated = await trial.cutDuring(cuts(4), () => trial.open('other'))
    await migrated.close()

    expect(await trial.verify()).toEqual({ cuts: isShortRun ? 6 : 40, problems: [] })
  },
)
