import { expect, test } from 'vitest'
import { countRows, manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { index, numbers, single, untilRows } from './support.ts'

const backoff = { type: 'fixed', base: '1s', jitter: 0 } as const

/** The leases of all jobs expire, and the jobs become due again. */
async function crash({ mill, clock }: ManualSetup): Promise<void> {
  await mill.claim({ kinds: [index], limit: 100, lease: '1s' })
  clock.advance(3_000)
  await mill.claim({ kinds: [single] })
  clock.advance(3_000)
}

async function sizesOf(t: ManualSetup, jobs: number): Promise<readonly number[]> {
  const sizes: number[] = []
  await t.mill
    .worker()
    .handleMany(index, (batch) => void sizes.push(batch.length), { size: jobs })
    .start()
  await untilRows(t, 'finished', jobs)
  return sizes
}

test('batches shrink after a crash that retry.crashes counts', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(index, numbers(9), { retry: { crashes: 3, backoff } })
  await crash(t)
  expect(await sizesOf(t, 9)).toEqual([3, 3, 3])
})

test('a job that one more crash would end is the only one of its kind that the worker holds', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(index, numbers(5), { retry: { crashes: 2, backoff } })
  await crash(t)
  const held: number[] = []
  await t.mill
    .worker()
    .handleMany(index, async () => void held.push((await countRows(t.sql, t.schema)).leases), {
      size: 5,
    })
    .start()
  await untilRows(t, 'finished', 5)
  expect(held).toEqual([1, 1, 1, 1, 1])
})

test('a pause does not shrink batches', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(index, numbers(4), { retry: { crashes: 2 } })
  for (const job of await t.mill.claim({ kinds: [index], limit: 4 })) await job.pause({ for: '1s' })
  t.clock.advance(2_000)
  expect(await sizesOf(t, 4)).toEqual([4])
})

test('crashes before a manual retry do not shrink batches', async () => {
  await using t = await manualSetup()
  const jobs = await t.mill.enqueueMany(index, numbers(4), { retry: { crashes: 2, backoff } })
  await crash(t)
  await crash(t)
  await untilRows(t, `finished where state = 'dead'`, 4)
  await t.mill.jobs.retry(jobs.map(({ id }) => id))
  expect(await sizesOf(t, 4)).toEqual([4])
})
