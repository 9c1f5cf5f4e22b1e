import { defineJob } from 'millrace'
import type { Rate } from 'millrace'
import type { MillraceSide } from './millrace-side.ts'
import type { Observer } from './observer.ts'

/** How many of five jobs a rate lets start at once. */
export async function startsAtOnce(
  { mill, work, log, logged }: MillraceSide & Observer,
  rate: Rate,
  expected: number,
): Promise<number> {
  const job = defineJob('job', { queue: 'job', limits: { rate } })
  await mill.enqueueMany(
    job,
    Array.from({ length: 5 }, () => undefined),
  )
  await work(job, () => log('run'), { concurrency: 5 })
  return (await logged(expected)).length
}
