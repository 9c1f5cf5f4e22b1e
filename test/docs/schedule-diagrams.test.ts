// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from '../schedules/fire/fired.ts'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { loadCode } from './crashes/load.ts'

const PAGE = 'docs/guide/schedules-and-time-zones.md'
const MINUTE_MS = 60_000

test('each hour of an outage gets a job, which can look up its hour', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  const start = clock.now()
  await loadCode([PAGE, 'const billHour'], { mill, defineJob }).execute()
  clock.advance(200 * MINUTE_MS)
  await startUnrelatedWorker(mill)
  await until(async () => (await nextOf(mill, 'billing/hourly')) === start + 240 * MINUTE_MS)

  const code = loadCode([PAGE, 'function scheduledTime'], { mill, defineJob })
  const scheduledTime = code.get<(id: string) => Promise<Date>>('scheduledTime')
  const runs = await mill.claim({ kinds: [code.get('billHour')], limit: 10 })
  const times = await Promise.all(runs.map(({ id }) => scheduledTime(id)))
  const minutes = times.map((time) => (time.getTime() - start) / MINUTE_MS)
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

test('a schedule that starts now works until its end date, and is then removed', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  const day = 1_440 * MINUTE_MS
  const startAt = new Date('2029-12-30T00:00Z')
  const kind = defineJob('remind')
  const code = loadCode([PAGE, 'function hasEnded'], { mill })
  const hasEnded = code.get<(id: string) => Promise<boolean>>('hasEnded')
  clock.leap(startAt.getTime() - clock.now())
  const ended: boolean[] = []
  for (let days = 0; days < 3; days += 1) {
    await mill.schedule('campaign/remind', { every: '1d', startAt, kind })
    const worker = await startUnrelatedWorker(mill)
    await until(async () => (await nextOf(mill, 'campaign/remind')) === clock.now() + day)
    await worker.stop()
    for (const job of await mill.claim({ kinds: [kind], limit: 10 })) {
      ended.push(await hasEnded(job.id))
      await job.complete()
    }
    clock.leap(day)
  }
  expect(ended).toEqual([false, false, true])
  expect(await mill.schedules.list()).toEqual([])
})
