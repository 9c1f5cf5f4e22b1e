import { afterEach, expect, test, vi } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'

const visit = defineJob('visit', { input: typed<string>(), result: typed<string>() })

afterEach(() => {
  vi.useRealTimers()
})

test('a worker keeps working when a test has replaced timers and dates', async () => {
  await using bench = await setup()
  const { mill } = bench
  vi.useFakeTimers()
  vi.setSystemTime(new Date('2040-01-01'))
  const worker = mill.worker().handle(visit, (name) => name)
  await worker.start()
  const started = await mill.enqueue(visit, 'at once')
  expect(await mill.jobs.wait(visit, started.id)).toMatchObject({ result: 'at once' })
  const [claimed, delayed] = await mill.enqueueMany(visit, ['a', 'b'], { delay: '50ms' })
  expect(await mill.jobs.wait(claimed?.id ?? '')).toMatchObject({ state: 'completed' })
  const job = await mill.jobs.wait(delayed?.id ?? '')
  expect(job.createdAt.getFullYear()).toBeLessThan(2040)
  await worker.stop()
})

test('the loser of a race does not continue when a test has replaced queueMicrotask', async () => {
  const order = defineJob('order', { signals: { cancel: typed<undefined>() } })
  await using bench = await setup()
  const { mill } = bench
  const { id } = await mill.enqueue(order)
  await mill.signal(order, id, 'cancel')
  vi.useFakeTimers({ toFake: ['queueMicrotask'] })
  const ship = vi.fn<() => void>()
  await using worker = mill.worker().handle(order, async (_input, run) => {
    const cancellation = run.waitFor('cancel')
    async function fulfil(): Promise<void> {
      await run.step('pack', () => 1)
      await run.step('ship', ship)
    }
    await Promise.race([cancellation, run.sleep('grace', '1h')])
    await Promise.race([cancellation, fulfil()])
  })
  await worker.start()
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
  expect(ship).not.toHaveBeenCalled()
})

test('the manual clock works with replaced timers, too', { tags: ['slow'] }, async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  using statements = watchStatements(bench.schema)
  vi.useFakeTimers()
  await using worker = mill.worker().handle(visit, (name) => name)
  await worker.start()
  const { id } = await mill.enqueue(visit, 'later', { delay: '1h' })
  // A claim that runs while the clock moves was sent with the time before.
  await statements.quiet()
  clock.advance(3_600_000)
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
})
