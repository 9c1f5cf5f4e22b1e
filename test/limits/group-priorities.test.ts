import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { until } from '../support/until.ts'
import { heldRuns, manualReplicas, range, SLOW } from './replicas.ts'

const order = defineJob('order', { input: typed<number>(), queue: 'api', group: () => 'a' })

test('a serial key goes on after its lower priority has run out of jobs', async () => {
  await using t = await manualReplicas()
  await t.mill.queues.limit('api', { perGroup: { concurrency: 1 } })
  await t.mill.enqueueMany(order, range(20), { priority: 2 })
  await t.mill.enqueue(order, -1, { priority: 7 })
  const started: number[] = []
  await t.mill
    .worker({ concurrency: 1, ahead: 0 })
    .handle(order, (n) => {
      started.push(n)
      // The worker checks once a second which priorities are waiting.
      if (n === 0) t.clock.advance(1_000)
    })
    .start()
  await t.completed(21)
  expect(started.indexOf(-1)).toBeLessThan(10)
  expect(started.filter((n) => n >= 0)).toEqual(range(20))
})

test(
  'after a search, a worker no longer checks all priorities of announced groups',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    const keyed = defineJob('keyed', { input: typed<string>(), queue: 'api', group: (key) => key })
    await t.mill.queues.limit('api', { perGroup: { concurrency: 1 } })
    await t.mill.worker({ concurrency: 1, ahead: 0 }).handle(keyed, runs.hold).start()
    await t.listening(1)
    await t.idle()
    await t.mill.enqueueMany(keyed, range(200).map(String))
    async function claimAfterASecond(): Promise<void> {
      await until(() => runs.running.length === 1)
      await t.pass(1_000)
      runs.end()
      await until(() => runs.running.length === 1)
      await t.idle()
    }
    for (const _ of range(2)) await claimAfterASecond()
    const checks = t.statements.count('waiting_levels')
    await claimAfterASecond()
    expect(checks).toBeGreaterThan(0)
    expect(t.statements.count('waiting_levels')).toBe(checks)
  },
)
