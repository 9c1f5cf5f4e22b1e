import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from './fired.ts'

const kind = defineJob('report', { queue: 'reports', lease: '1h', merge: 'independent' })

test.each([
  { long: 0, name: 'the scheduled job' },
  { long: 0, name: 'the scheduled job with a dedup key', dedup: 'key' },
  { long: 1, name: 'an earlier manual job' },
  { long: 2, name: 'the last manual job' },
])("after runNow, overlap: 'skip' waits for $name", async ({ long, dedup }) => {
  await using t = await manualSetup()
  await t.mill.schedule('report', { every: '1m', kind, overlap: 'skip', dedup })
  await startUnrelatedWorker(t.mill)
  const claim = () => t.mill.claim({ kinds: [kind], limit: 1 })
  async function jobsAfterMinute(): Promise<number> {
    t.clock.advance(60_000)
    await until(async () => (await nextOf(t.mill, 'report')) === t.clock.now() + 60_000)
    return (await boundariesOf(t.mill, 'report')).length
  }

  await jobsAfterMinute()
  const runs = [...(await claim())]
  for (let count = 0; count < 2; count += 1) {
    const { id } = await t.mill.schedules.runNow('report')
    expect(await t.mill.schedules.list()).toMatchObject([{ lastJobId: id }])
    runs.push(...(await claim()))
  }
  for (const run of runs.toSpliced(long, 1)) await run.complete()
  expect([await jobsAfterMinute(), await jobsAfterMinute()]).toEqual([3, 3])
  await runs[long]?.complete()
  expect(await jobsAfterMinute()).toBe(4)
})
