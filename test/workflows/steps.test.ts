import { expect, test, vi } from 'vitest'
import { GiveUp, LeaseLostError, RetryIn, StepFailedError } from 'millrace'
import { databaseOfFile } from '../support/file-database.ts'
import { gate } from '../support/gate.ts'
import { manualSetup, NOON, setup } from '../support/mill.ts'
import { proxyTo } from '../support/proxy.ts'
import { until } from '../support/until.ts'
import { startFlow, endOf, fail, flow, outcomesOf, stepsOf, untilSuspended } from './flows.ts'

test('a completed step is not called again, and a failed one is called with the same key', async () => {
  await using t = await setup()
  const keys: string[] = []
  const caught = vi.fn<() => void>()
  const id = await startFlow(t.mill, async (run) => {
    const first = await run.step('charge', (key) => keys.push(key))
    await run.step('ship', (key) => keys.push(key) && run.number < 3 && fail()).catch(caught)
    return first
  })

  expect(await endOf(t, id)).toBe(1)
  expect(keys).toEqual([`${id}/charge`, `${id}/ship`, `${id}/ship`, `${id}/ship`])
  expect(caught).not.toHaveBeenCalled()
  expect(await outcomesOf(t.sql, id)).toEqual(['retried 1', 'retried 2', 'completed 2'])
})

test('a step returns what was stored, in the first run too', async () => {
  await using t = await setup()
  const values: unknown[] = [undefined, null, { at: new Date(0) }, 'a\u0000b\uD800']
  const seen: unknown[] = []
  const id = await startFlow(t.mill, async (run) => {
    seen.push(await Promise.all(values.map((value, index) => run.step(`"${index}\\`, () => value))))
    if (run.number === 1) fail()
  })
  await endOf(t, id)

  const stored = values.with(2, { at: '1970-01-01T00:00:00.000Z' })
  expect(seen).toStrictEqual([stored, stored])
})

test('each step has all attempts: the failures return to 0 when a step ends', async () => {
  await using t = await setup()
  let calls = 0
  const id = await startFlow(t.mill, async (run) => {
    for (const name of ['a', 'b', 'c']) await run.step(name, () => ++calls % 3 === 0 || fail())
    return run.number
  })
  expect(await endOf(t, id)).toBe(7)
})

test('a step fails at its limit, is caught and another follows; the next run takes the same path', async () => {
  await using t = await setup()
  const ship = vi.fn<() => never>(() => fail(Object.assign(new Error('no van'), { code: 'VAN' })))
  const refund = vi.fn<() => void>()
  const errors: unknown[] = []
  const id = await startFlow(t.mill, async (run) => {
    try {
      await run.step('ship', ship)
    } catch (error) {
      errors.push(error)
      await run.step('refund', refund)
    }
    return errors.length === 2 || fail()
  })

  expect(await endOf(t, id)).toBe(true)
  expect([ship.mock.calls.length, refund.mock.calls.length]).toEqual([3, 1])
  expect(errors[1]).toBeInstanceOf(StepFailedError)
  expect(errors[1]).toMatchObject({ step: 'ship', cause: { message: 'no van', code: 'VAN' } })
})

test.each([
  ['itself', (error: unknown) => error],
  ['as a cause', (cause: unknown) => new Error('wrapped', { cause })],
  ['from Promise.any', (error: unknown) => new AggregateError([error])],
])('a handler that throws a recorded failure %s is not retried', async (_how, wrap) => {
  await using t = await setup()
  const id = await startFlow(t.mill, (run) =>
    run.step('ship', () => fail(new GiveUp('no'))).catch((error) => Promise.reject(wrap(error))),
  )
  await endOf(t, id)
  expect(await outcomesOf(t.sql, id)).toEqual(['dead 1'])
})

test('RetryIn in a step sets the delay, and the journal names the step', async () => {
  await using t = await manualSetup()
  await startFlow(t.mill, (run) => run.step('ship', () => fail(new RetryIn('2h'))))
  const entry = await until(
    async () => (await t.sql.query('select note, due_at from journal')).rows[0],
  )
  expect(entry).toEqual({ note: 'at the step "ship"', due_at: new Date(NOON + 7_200_000) })
})

test.each(['a step', 'the handler'])(
  'when %s throws, other steps finish and are recorded',
  async (who) => {
    await using t = await setup()
    using slow = gate()
    const id = await startFlow(t.mill, async (run) => {
      const other = run.step('slow', () => slow.enter('slow').then(() => run.checkpoint()))
      await run.step('first', () => 1)
      const once = () => {
        setImmediate(slow.open)
        return run.number > 1 || fail()
      }
      await (who === 'a step' ? run.step('quick', once) : Promise.resolve(once()))
      await other
      return run.number
    })
    expect(await endOf(t, id)).toBe(2)
    expect(slow.names).toEqual(['slow'])
  },
)

test('the response to a record is lost: the step is not called again, and the handler continues', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using t = await setup({ database: proxy.url })
  const charge = vi.fn<() => string>(() => 'a receipt')
  const lost = proxy.dropResponse('a receipt')
  const id = await startFlow(t.mill, async (run) => [await run.step('charge', charge), run.number])
  await lost

  expect(await endOf(t, id)).toEqual(['a receipt', 1])
  expect(charge).toHaveBeenCalledOnce()
})

test("the lease is lost during a step: its record does not apply, and the other run's stays", async () => {
  await using t = await setup()
  using slow = gate()
  const signals: AbortSignal[] = []
  const seen: number[] = []
  const id = await startFlow(t.mill, async (run) => {
    signals.push(run.signal)
    seen.push(
      await run.step('charge', async () => (run.number > 1 ? 2 : slow.enter('').then(() => 1))),
    )
    await run.waitFor('go')
  })
  await until(() => slow.now)
  await t.sql.query(`update leases set worker = 'gone', lease_ends_at = now() - interval '10s'`)
  await using other = await setup({ schema: t.schema })
  await other.mill
    .worker({ queues: ['none'] })
    .handle(flow, () => null)
    .start()
  await untilSuspended(t.sql, id, 2)
  slow.open()
  await until(() => signals[0]?.aborted)

  expect(signals[0]?.reason).toBeInstanceOf(LeaseLostError)
  expect(seen).toEqual([2])
  expect((await t.sql.query('select value from steps where name = $1', ['charge'])).rows).toEqual([
    { value: 2 },
  ])
})

test('recovery forgets earlier failures if the lost run had recorded a step', async () => {
  await using t = await setup()
  using slow = gate()
  const id = await startFlow(t.mill, async (run) => {
    await run.step('charge', () => run.number === 3 || fail())
    if (run.number === 3) await slow.enter('')
    return run.failures
  })
  await until(() => slow.now)
  await t.sql.query(`update leases set worker = 'gone', lease_ends_at = now() - interval '10s'`)
  await t.mill
    .worker({ queues: ['none'] })
    .handle(flow, () => null)
    .start()
  expect(await endOf(t, id)).toBe(1)
})

test('of two parallel steps the first winner wins again', async () => {
  await using t = await setup()
  using slow = gate()
  const winners: string[] = []
  const id = await startFlow(t.mill, async (run) => {
    await run.step('before', () => null)
    const both = [run.step('a', () => slow.enter('').then(() => 'a')), run.step('b', () => 'b')]
    winners.push(await Promise.race(both))
    slow.open()
    await Promise.all(both)
    return run.number > 1 || fail()
  })
  await endOf(t, id)
  expect(winners).toEqual(['b', 'b'])
})

test.each([
  ['respects run.signal', '1m', ['first completed', 'second waiting']],
  ['ends by itself', '1m', ['first completed', 'second completed']],
  ['does not end', 0, ['first completed', 'second waiting']],
] as const)(
  'a worker stops during a step that %s: released, no failure, records stay',
  async (how, grace, steps) => {
    await using t = await setup()
    let isInside = false
    const after = vi.fn<() => void>()
    const worker = t.mill.worker({ abort: 'at-stop' }).handle(flow, async (_input, run) => {
      await run.step('first', () => 1)
      await run
        .step(
          'second',
          () =>
            new Promise<void>((resolve, reject) => {
              isInside = true
              run.signal.addEventListener('abort', () => {
                if (how === 'respects run.signal') reject(run.signal.reason)
                if (how === 'ends by itself') resolve()
              })
            }),
        )
        .catch(after)
      await run.step('third', after).catch(after)
    })
    await worker.start()
    const { id } = await t.mill.enqueue(flow, undefined, { retry: { failures: 1 } })
    await until(() => isInside)
    await worker.stop({ grace })

    expect(await outcomesOf(t.sql, id)).toEqual(['released 0'])
    expect(await stepsOf(t.sql, id)).toEqual(steps)
    expect(after).not.toHaveBeenCalled()
  },
)

test('middleware sees the error of a step and the end of a suspended run', async () => {
  await using t = await setup()
  const seen: string[] = []
  await t.mill
    .worker({
      middleware: [
        (_job, next) =>
          next().then(
            () => seen.push('ended'),
            (error) => seen.push(error.message),
          ),
      ],
    })
    .handle(flow, async (_input, run) => {
      await run.step('ship', () => run.number > 1 || fail())
      return run.waitFor('go')
    })
    .start()
  const { id } = await t.mill.enqueue(flow)
  await untilSuspended(t.sql, id)
  await t.mill.signal(flow, id, 'go', 7)

  expect(await endOf(t, id)).toBe(7)
  expect(seen).toEqual(['busy', 'ended', 'ended'])
})
