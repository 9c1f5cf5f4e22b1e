// @module-tag slow
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<number>() })

const JOBS = 20_000
const EARLY = 2_000
// Priorities are checked every second: the remaining jobs take longer than that on any machine.
const RUN_MS = 2

test('a lower priority gets its turn also where queues have caps and share the jobs claimed ahead', async () => {
  await using bench = await setup()
  const { mill } = bench
  await mill.enqueueMany(visit, inputs(JOBS, 0), { queue: 'long', priority: 0 })
  let started = 0
  let lowPosition = 0
  const worker = mill
    .worker({ queues: { long: 5_000, short: 5_000 } })
    .handle(visit, async (level) => {
      started += 1
      if (level === 9) lowPosition = started
      if (started === EARLY) await mill.enqueue(visit, 9, { queue: 'long', priority: 9 })
      if (started > EARLY && lowPosition === 0) await sleep(RUN_MS)
    })
  await worker.start()
  await until(() => started === JOBS + 1, { ms: 60_000 })
  await worker.stop()
  expect(lowPosition).toBeLessThan(JOBS)
})

test('a queue gets its turn beside one whose priorities take turns', async () => {
  await using bench = await setup()
  const { mill } = bench
  const [many, few] = [6_000, 300]
  await mill.enqueueMany(visit, inputs(many, 0), { queue: 'long', priority: 0 })
  await mill.enqueueMany(visit, inputs(many, 0), { queue: 'long', priority: 9 })
  await mill.enqueueMany(visit, inputs(few, 1), { queue: 'short' })
  let started = 0
  let short = 0
  let lastShortPosition = 0
  const worker = mill.worker({ queues: ['long', 'short'] }).handle(visit, async (value) => {
    started += 1
    short += value
    if (value === 1) lastShortPosition = started
    await sleep(1)
  })
  await worker.start()
  await until(() => short === few || started > many)
  await worker.stop()
  expect(short).toBe(few)
  expect(lastShortPosition).toBeLessThan(many / 2)
})

function inputs(count: number, value: number): number[] {
  return Array.from({ length: count }, () => value)
}
