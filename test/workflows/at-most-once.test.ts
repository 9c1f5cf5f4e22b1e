import { once } from 'node:events'
import { expect, test, vi } from 'vitest'
import { defineHandlers, defineJob, RateLimited, RetryIn, StepFailedError, typed } from 'millrace'
import type { RunStepOptions } from 'millrace'
import { runHandler } from 'millrace/testing'
import { untilBlocked } from '../support/blocked.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { proxyTo } from '../support/proxy.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { endOf, fail, flow, startFlow, untilSuspended, workOn } from './flows.ts'
import type { FlowHandler } from './flows.ts'

const ONCE = { atMostOnce: true }
const hang = () => new Promise<never>(() => undefined)
const obey = (signal: AbortSignal) => once(signal, 'abort').then(() => fail(signal.reason))
const inDoubt = (error: unknown) => error instanceof StepFailedError && { inDoubt: error.inDoubt }

/** A payment whose first call does this, and whose later calls succeed. */
function createPayment(first: (signal: AbortSignal) => unknown) {
  const pay = vi.fn<typeof first>(() => 'paid').mockImplementationOnce(first)
  const handlerWith =
    (options: RunStepOptions): FlowHandler =>
    (run) =>
      run.step('pay', (_key, { signal }) => pay(signal), options).catch(inDoubt)
  const called = () => until(() => pay.mock.calls[0]?.[0])
  return { pay, called, handlerWith, handler: handlerWith(ONCE) }
}

for (const [how, first, before, after] of [
  ['ignores its signal', hang, ONCE, ONCE],
  ['obeys its signal', obey, ONCE, ONCE],
  ['loses the option', obey, ONCE, {}],
  ['gains the option', obey, {}, ONCE],
] as const) {
  test(
    `a step that ${how} is not repeated after a deploy`,
    slowUnless(first === obey),
    async () => {
      await using t = await setup()
      const { pay, called, handlerWith } = createPayment(first)
      const worker = await workOn(t.mill, handlerWith(before))
      const { id } = await t.mill.enqueue(flow)
      const signal = await called()
      await worker.stop()
      await workOn(t.mill, handlerWith(after))

      expect(await endOf(t, id)).toEqual({ inDoubt: true })
      expect(signal.aborted).toBe(true)
      expect(pay).toHaveBeenCalledOnce()
    },
  )
}

test('the step may finish within the grace period', async () => {
  await using t = await setup()
  const worker = t.mill.worker({ grace: '20s', abort: 'at-stop' })
  worker.handle(flow, (_input, run) =>
    run.step(
      'pay',
      async (_key, { signal }) => {
        await Promise.race([once(run.signal, 'abort'), worker.stop()])
        return { isAborted: signal.aborted }
      },
      ONCE,
    ),
  )
  await worker.start()
  expect(await endOf(t, (await t.mill.enqueue(flow)).id)).toEqual({ isAborted: false })
})

test('a shutdown between the mark and the call leaves the call to the next worker', async () => {
  await using t = await setup()
  const { pay, handler } = createPayment(() => 'paid')
  const other = await t.session()
  await other.query('begin; lock table steps in exclusive mode')
  let signal: AbortSignal | undefined
  const worker = t.mill
    .worker({ abort: 'at-stop' })
    .handle(flow, (_input, run) => ((signal = run.signal), handler(run)))
  await worker.start()
  const { id } = await t.mill.enqueue(flow)
  await until(() => signal)
  await untilBlocked(t.sql)
  const stopped = worker.stop()
  await until(() => signal?.aborted)
  await other.query('commit')
  await stopped
  expect(pay).not.toHaveBeenCalled()
  await workOn(t.mill, handler)
  expect(await endOf(t, id)).toBe('paid')
})

test.each([ONCE, { retry: { failures: 1 } }])(
  'a step with %o is still called if an outage has delayed its mark beyond the lease',
  async (options) => {
    await using t = await manualSetup()
    const { pay, handlerWith } = createPayment(() => 'paid')
    const other = await t.session()
    await other.query('begin; lock table steps in exclusive mode')
    let signal: AbortSignal | undefined
    const id = await startFlow(t.mill, (run) => ((signal = run.signal), handlerWith(options)(run)))
    await until(() => signal)
    await untilBlocked(t.sql)
    await other.query('lock table leases in share mode')
    t.clock.advance(61_000)
    await until(() => signal?.aborted)
    await other.query('commit')
    expect(await endOf(t, id)).toBe('paid')
    expect(pay).toHaveBeenCalledOnce()
  },
)

for (const retry of [
  { failures: 1 },
  { crashes: 5, backoff: { type: 'fixed', base: 1 } },
] as const) {
  test(
    `after a lost lease the handler can compensate, with the retry ${JSON.stringify(retry)}`,
    slowUnless('crashes' in retry),
    async () => {
      await using t = await manualSetup()
      const { pay, called, handler } = createPayment(hang)
      const id = await startFlow(t.mill, handler, { retry })
      await called()
      expect((await t.mill.jobs.steps(id).page()).items).toMatchObject([{ error: null }])
      await t.sql.query(
        `update leases set worker = 'gone', lease_ends_at = lease_ends_at - interval '90s'`,
      )
      await workOn(t.mill, handler)

      expect(await endOf(t, id)).toEqual({ inDoubt: true })
      expect(pay).toHaveBeenCalledOnce()
    },
  )
}

test.each([
  ['step', { timeout: 60_000 }, {}],
  ['run', {}, { timeout: 60_000 }],
])('the timeout of the %s leaves the step in doubt', async (_whose, ofStep, ofJob) => {
  await using t = await manualSetup()
  const { pay, called, handlerWith } = createPayment(obey)
  const id = await startFlow(t.mill, handlerWith({ ...ONCE, ...ofStep }), { ...ofJob, lease: '1h' })
  const signal = await called()
  t.clock.leap(60_000)

  expect(await endOf(t, id)).toEqual({ inDoubt: true })
  expect(signal.aborted).toBe(true)
  expect(pay).toHaveBeenCalledOnce()
})

test(
  'lost responses to the mark and to the result change nothing',
  { tags: ['slow'] },
  async () => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using t = await setup({ database: proxy.url })
    const drops = [proxy.dropResponse('save_step')]
    const { pay, handler } = createPayment(() => drops.push(proxy.dropResponse('save_step')))

    expect(await endOf(t, await startFlow(t.mill, handler))).toBe(2)
    await Promise.all(drops)
    expect(pay).toHaveBeenCalledOnce()
  },
)

test('a wait beside the step does not interrupt it', async () => {
  await using t = await setup()
  const { pay, handler } = createPayment(() => t.sql.query('select pg_sleep(0.05)').then(() => 1))
  const id = await startFlow(t.mill, (run) => Promise.all([handler(run), run.waitFor('go')]))
  await untilSuspended(await t.session(), id)
  await t.mill.signal(flow, id, 'go', 2)

  expect(await endOf(t, id)).toEqual([1, 2])
  expect(pay).toHaveBeenCalledOnce()
})

test.each([
  [new RateLimited(100), 'paid'],
  [new RetryIn(1), { inDoubt: false }],
])('only RateLimited allows another call: %s', async (error, end) => {
  await using t = await manualSetup()
  const { handler } = createPayment(() => fail(error))
  expect(await endOf(t, await startFlow(t.mill, handler))).toEqual(end)
})

test('a manual retry repeats the step only after its failure was reported', async () => {
  await using t = await setup()
  const { pay, called } = createPayment(obey)
  const id = await startFlow(t.mill, (run) =>
    run.step('pay', (_key, { signal }) => pay(signal), ONCE),
  )
  await called()
  await t.mill.jobs.cancel(id)
  expect(await endOf(t, id)).toBe('cancelled')

  await t.mill.jobs.retry(id)
  expect(await endOf(t, id)).toMatch(/^dead.*Check whether it took effect/)
  expect(pay).toHaveBeenCalledOnce()
  expect((await t.mill.jobs.retry({ state: 'dead' })).blocked).toMatchObject([
    { id, isInDoubt: true },
  ])
  await t.mill.jobs.retry(id)
  expect(await endOf(t, id)).toBe('paid')
})

test('a new input is not merged into a job whose step is in doubt', async () => {
  await using t = await setup()
  const order = defineJob('order', {
    input: typed<number>(),
    dedup: { key: 'key', scope: 'pending' },
  })
  const pay = vi.fn<typeof hang>(hang)
  const worker = t.mill
    .worker({ grace: 0 })
    .handle(order, (_input, run) => run.step('pay', pay, ONCE))
  await worker.start()
  const { id } = await t.mill.enqueue(order, 1)
  await until(() => pay.mock.calls.length)
  await worker.stop()
  expect((await t.mill.enqueue(order, 2)).id).not.toBe(id)
})

test('the option overrides the retry of the kind', async () => {
  const order = defineJob('order', { steps: { retry: { failures: 5 } } })
  const pay = vi.fn<() => never>(() => fail())
  const handlers = defineHandlers().handle(order, (_input, run) => run.step('pay', pay, ONCE))
  expect(await runHandler(handlers, order)).toMatchObject({ outcome: 'dead' })
  expect(pay).toHaveBeenCalledOnce()
})

test.each<[FlowHandler, RegExp]>([
  [(run) => run.step('a', hang, { ...ONCE, retry: {} }), /Remove one of the two/],
  [(run) => run.step('a', hang, Object({ atMostOnce: 1 })), /pass true or false/],
  [(run) => run.transaction('a', hang, Object(ONCE)), /exactly once without it/],
])('the invalid options %# end the job with the fix', async (handler, message) => {
  const handlers = defineHandlers().handle(flow, (_input, run) => handler(run))
  expect((await runHandler(handlers, flow)).error?.message).toMatch(message)
})
