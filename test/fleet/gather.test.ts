import { expect, test } from 'vitest'
import { GATHERING, gatherWithRetry } from '../workflows/gathering.ts'
import { setupFleet } from './setup.ts'

test('each member gathers the results of its own children', async () => {
  const fleet = await setupFleet()
  await fleet.worker().use(GATHERING).start()
  const gather = async (member: string) => gatherWithRetry(await fleet.get(member))

  expect(await Promise.all(['acme', 'globex'].map(gather))).toEqual([
    ['acme 3', 'acme 2', 'acme 1'],
    ['globex 3', 'globex 2', 'globex 1'],
  ])
})
