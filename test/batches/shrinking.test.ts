import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { sizeAfter } from '../../src/worker/batch/batch-handler.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

test.each([
  [10, [100, 50, 25, 12, 6, 3, 1, 1, 1, 1]],
  [3, [100, 10, 1]],
  [2, [100, 1]],
  [1, [100]],
])('with a limit of %i failures the batches of a job shrink to %j', (limit, sizes) => {
  expect(sizes.map((_size, failures) => sizeAfter(failures, 100, limit))).toEqual(sizes)
})

test('with few attempts a bad job still ends no other job of its batch', async () => {
  await using t = await setup()
  const index = defineJob('index', {
    input: typed<number>(),
    retry: { failures: 3, backoff: { type: 'fixed', base: 1, jitter: 0 } },
  })
  await t.mill.enqueueMany(
    index,
    Array.from({ length: 100 }, (_each, number) => number),
  )
  await t.mill
    .worker()
    .handleMany(
      index,
      (jobs) => {
        if (jobs.some(({ input }) => input === 42)) throw new Error('a bad document')
      },
      { size: 100 },
    )
    .start()

  await until(async () => (await t.sql.query('select from finished')).rowCount === 100)

  const { rows } = await t.sql.query(`select payload from all_jobs where state = 'dead'`)
  expect(rows).toEqual([{ payload: 42 }])
})
