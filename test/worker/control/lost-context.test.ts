import { AsyncResource } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { warningsInto } from '../../support/warnings.ts'
import { until } from '../../support/until.ts'

const first = defineJob('first', { timeout: '1s', retry: { failures: 1 } })
const second = defineJob('second', { lease: '1h' })

/** Runs the work of a healthy job in a callback queue that a timed-out job drains. */
async function runQueued(t: ManualSetup, action: 'lock' | 'pause', isBound: boolean) {
  using turn = gate()
  const queue: (() => void)[] = []
  const worker = t.mill.worker({ grace: 0 })
  const work = async () =>
    await (action === 'pause'
      ? worker.pause()
      : t.mill.withLock('own', { ttl: '1m' }, () => undefined))
  worker.handle(first, () => turn.enter('').then(() => queue.pop()?.()))
  worker.handle(second, () => {
    const callback = isBound ? AsyncResource.bind(work) : work
    return new Promise<void>((resolve) => queue.push(() => resolve(callback())))
  })
  await t.mill.enqueue(first)
  const { id } = await t.mill.enqueue(second)
  await worker.start()
  await until(() => turn.now === 1 && queue.length === 1)
  t.clock.advance(1_000)
  return { id, worker }
}

test.each(['lock', 'pause'] as const)(
  'a bound callback in a shared queue can %s',
  async (action) => {
    await using t = await manualSetup()
    const { id } = await runQueued(t, action, true)
    await until(async () => (await t.mill.jobs.get(id))?.state === 'completed')
    expect(await t.mill.jobs.get(id)).toMatchObject({ run: 1 })
  },
)

test('a job that is refused a lock in the context of another is retried', async () => {
  await using t = await manualSetup()
  const { id } = await runQueued(t, 'lock', false)
  await until(async () => (await t.mill.jobs.get(id))?.failures)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 1 })
})

test('a pause that waits for its own caller logs the fix after a minute', async () => {
  const warnings: string[] = []
  await using t = await manualSetup({ logger: warningsInto(warnings) })
  const { worker } = await runQueued(t, 'pause', false)
  await until(() => worker.isPaused)
  t.clock.advance(60_000)
  expect(await until(() => warnings.find((text) => text.includes('pause()')))).toContain(
    'void worker.pause()',
  )
})
