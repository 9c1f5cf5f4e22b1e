import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'

test('an index or a string in place of the options is rejected before any change', async () => {
  await using t = await setup()
  const { queues } = t.mill
  const rule = 'an object with the options: by, why'
  // @ts-expect-error -- map passes an index
  await expect(Promise.all(['a', 'b'].map(queues.pause))).rejects.toThrow(rule)
  // @ts-expect-error -- the reason is an option
  await expect(queues.pause('c', 'maintenance')).rejects.toThrow(rule)
  expect(await queues.list()).toEqual([])
})
