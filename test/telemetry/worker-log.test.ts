import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'

test("the log has a worker's start and stop, and each failed attempt of a step once", async () => {
  const lines: object[] = []
  const at = (level: string) => (facts: object, message: string) =>
    void lines.push({ ...facts, level, message })
  const logger = { error: at('error'), warn: at('warn'), info: at('info'), debug() {} }
  await using t = await manualSetup({ logger })
  const order = defineJob('order', { lease: '1d', retry: { failures: 2 } })
  const worker = t.mill
    .worker()
    .handle(order, (_, run) => run.step('charge', () => Promise.reject(new Error('declined'))))
  await worker.start()
  const { id } = await t.mill.enqueue(order)
  await until(async () => {
    const job = await t.mill.jobs.get(id)
    if (job?.state === 'pending') t.clock.advance(500)
    return job?.state === 'dead'
  })
  await worker.stop()

  expect(lines).toMatchObject([
    { level: 'info', message: 'a worker has started', worker: worker.id, kinds: ['order'] },
    { level: 'warn', step: 'charge', attempt: 1, retryInMs: expect.any(Number) },
    { level: 'warn', step: 'charge', attempt: 2 },
    { level: 'error', job: id },
    { level: 'info', message: 'a worker has stopped', worker: worker.id },
  ])
  expect(lines[2]).not.toHaveProperty('retryInMs')
})
