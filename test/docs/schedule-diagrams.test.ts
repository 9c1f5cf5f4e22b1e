// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from '../schedules/fire/fired.ts'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { loadCode } from './crashes/load.ts'

const PAGE = 'docs/guide/schedules-and-time-zones.md'
const MINUTE_MS = 60_000

test('each hour of an outage gets a job, which can read its hour', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  const start = clock.now()
  await loadCode([PAGE, 'const billHour'], { mill, defineJob }).execute()
  clock.advance(200 * MINUTE_MS)
  const minutes: number[] = []
  const worker = mill.worker().handle(defineJob('bill-hour'), (_input, run) => {
    minutes.push((Number(run.scheduledAt) - start) / MINUTE_MS)
  })
  await worker.start()
  await until(() => minutes.length === 3)
  expect(minutes.toSorted((a, b) => a - b)).toEqual([60, 120, 180])
})

test('the times that overlap an unfinished copy get no job, not even later', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  const code = loadCode([PAGE, 'const copyStock'], { mill, defineJob })
  await code.execute()
  await startUnrelatedWorker(mill)
  async function jobsAtNextTime(): Promise<number> {
    clock.advance(10 * MINUTE_MS)
    await until(async () => (await nextOf(mill, 'stock/copy')) === clock.now() + 10 * MINUTE_MS)
    return (await boundariesOf(mill, 'stock/copy')).length
  }

  for (let count = 0; count < 3; count += 1) expect(await jobsAtNextTime()).toBe(1)
  const [copy] = await mill.claim({ kinds: [code.get('copyStock')] })
  await copy?.complete()
  expect(await jobsAtNextTime()).toBe(2)
})

test('the subscription is billed on the last day of twelve months', async () => {
  await using t = await manualSetup()
  const { mill } = t
  await loadCode([PAGE, 'const renew'], { mill, defineJob, typed }).execute()
  const times = await mill.schedules.next('renew/ada', 20)
  const days = times.map((time) => time.getUTCDate())
  expect(days).toEqual([31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31])
})
