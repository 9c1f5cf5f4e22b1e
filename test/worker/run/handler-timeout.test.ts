import { expect, test } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, typed } from '../../../src/index.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const retry = { failures: 1 }
const crawl = defineJob('crawl', { retry })

test("the shorter of the handler's and the job's timeout applies", async () => {
  await using t = await manualSetup()
  for (const timeout of [undefined, 1_000, 9_000])
    await t.mill.enqueue(crawl, undefined, { timeout })
  const limits: number[] = []
  await t.mill
    .worker()
    .handle(crawl, (_, run) => void limits.push(Number(run.deadline) - NOON), { timeout: '2s' })
    .run({ until: 'idle' })
  expect(limits).toEqual([2_000, 1_000, 2_000])
})

test('a handler, a batch and a delivery that hang fail at the timeout of the handler', async () => {
  await using t = await manualSetup()
  const index = defineJob('index', { retry })
  const outbox = defineOutbox('out', { message: typed<number>(), retry })
  const jobs = [
    await t.mill.enqueue(crawl),
    await t.mill.enqueue(index),
    await t.mill.send(outbox, 1),
  ]
  let started = 0
  const hang = (): Promise<void> => new Promise(() => void (started += 1))
  await t.mill
    .worker()
    .handle(crawl, hang, { timeout: '2s' })
    .handleMany(index, hang, { size: 1, timeout: '2s' })
    .deliver(outbox, hang, { timeout: '2s' })
    .start()
  await until(() => started === 3)
  t.clock.advance(2_000)
  for (const { id } of jobs) {
    await until(async () => (await t.mill.jobs.get(id))?.state === 'dead')
    expect(JSON.stringify(await t.mill.jobs.get(id))).toContain('RunTimeoutError')
  }
})

test.for([0, -1, '25d'] as const)('the timeout %s is rejected', (timeout) => {
  expect(() => defineHandlers().handle(crawl, () => undefined, { timeout })).toThrow(/timeout/)
})
