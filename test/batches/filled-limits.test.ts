import { expect, test } from 'vitest'
import type { WorkerOptions } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { manualSetup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { index, numbers, untilRows } from './support.ts'

/** The clock never reaches `within`, so a batch that starts has not waited for it. */
async function collectSizes(
  { mill }: Setup,
  { perGroup, ...options }: WorkerOptions & { perGroup?: boolean } = {},
): Promise<readonly number[]> {
  const sizes: number[] = []
  await mill
    .worker(options)
    .handleMany(index, (jobs) => void sizes.push(jobs.length), { size: 10, within: '1m', perGroup })
    .start()
  return sizes
}

test.each([
  [{ concurrency: 3 }, false],
  [{ concurrency: 3 }, true],
  [{ perGroup: { concurrency: 3 } }, false],
  [{ perGroup: { concurrency: 3 } }, true],
])('a batch that fills the limit %j starts at once (perGroup: %s)', async (limits, perGroup) => {
  await using t = await manualSetup()
  await t.mill.queues.limit('default', limits)
  await t.mill.enqueueMany(index, numbers(7), { group: 'a' })
  const sizes = await collectSizes(t, { perGroup })
  await untilRows(t, 'finished', 6)
  await untilRows(t, 'leases', 1)
  expect(sizes).toEqual([3, 3])
})

test('a batch starts when a later job fills the cap of its queue', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(index, numbers(2))
  const sizes = await collectSizes(t, { queues: { default: 3 } })
  await untilRows(t, 'leases', 2)
  await t.mill.enqueueMany(index, numbers(4))
  await untilRows(t, 'finished', 6)
  expect(sizes).toEqual([3, 3])
})

test('batches of several groups start if together they fill the limit of their queue', async () => {
  await using t = await manualSetup()
  await t.mill.queues.limit('default', { concurrency: 4 })
  for (const group of ['a', 'b']) await t.mill.enqueueMany(index, numbers(2), { group })
  const sizes = await collectSizes(t, { perGroup: true })
  await untilRows(t, 'finished', 4)
  expect(sizes).toEqual([2, 2])
})

test(
  'a batch that mixes groups waits for other groups until it blocks a due job',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.queues.limit('default', { perGroup: { concurrency: 1 } })
    const sizes = await collectSizes(t)
    for (const number of [1, 2, 3]) {
      await t.mill.enqueue(index, number, { group: `g${number}` })
      await untilRows(t, 'leases', number)
    }
    await t.mill.enqueue(index, 4, { group: 'g1' })
    const stopAt = t.clock.now() + 30_000
    await until(() => {
      if (t.clock.now() < stopAt) t.clock.advance(100)
      return sizes.length > 0
    })
    expect(sizes).toEqual([3])
  },
)

test('a batch waits while running jobs fill the rest of the limit', async () => {
  await using t = await manualSetup()
  using held = gate()
  await t.mill.queues.limit('default', { concurrency: 7 })
  await t.mill.enqueueMany(index, numbers(10))
  await t.mill
    .worker()
    .handleMany(index, (jobs) => held.enter(`${jobs.length}`), { size: 5, within: '1m' })
    .start()
  await until(() => held.now > 0)
  held.open()
  await untilRows(t, 'finished', 10)
  expect(held.names).toEqual(['5', '5'])
})

test('a batch that has used up a rate still waits', async () => {
  await using t = await manualSetup()
  using statements = watchStatements(t.schema)
  await t.mill.queues.limit('default', { concurrency: 5, rate: { limit: 2, per: '10s', burst: 2 } })
  await t.mill.enqueueMany(index, numbers(10))
  const sizes = await collectSizes(t)
  await untilRows(t, 'leases', 2)
  await statements.quiet(50)
  expect(sizes).toEqual([])
})
