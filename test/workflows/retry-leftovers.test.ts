// @module-tag slow
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob, GiveUp, typed } from 'millrace'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { startFlow, child, endOf, fail, flow, stepsOf, workOnChildren } from './flows.ts'

const SLOW = { failures: 3, backoff: { type: 'fixed', base: '50s' } } as const

test.each([{ retry: SLOW }, {}])(
  'a retry does not attempt a step that the handler has left behind: %o',
  async (options) => {
    await using t = await setup()
    const effects: string[] = []
    let isUp = false
    const id = await startFlow(
      t.mill,
      async (run) => {
        try {
          await Promise.all([
            run.step('ship', () => (isUp ? effects.push('ship') : fail()), options),
            run.step('invoice', async () => {
              await until(async () => (await stepsOf(t.sql, run.id)).includes('ship waiting'))
              throw new GiveUp('no')
            }),
          ])
        } catch (error) {
          await run.step('refund', () => effects.push('refund'))
          throw new GiveUp('refunded', { cause: error })
        }
      },
      { retry: SLOW },
    )
    await endOf(t, id)
    isUp = true
    await t.mill.jobs.retry(id)

    expect(await endOf(t, id)).toBe('dead: GiveUp: refunded')
    expect(await t.mill.jobs.get(id)).toMatchObject({ reason: 'gave-up' })
    expect(effects).toEqual(['refund'])
  },
)

test('a retry does not attempt a step that has lost a race', async () => {
  await using t = await manualSetup()
  const effects: string[] = []
  let isUp = false
  const id = await startFlow(t.mill, async (run) => {
    await Promise.race([
      run.step('card', () => (isUp ? effects.push('card') : fail()), { retry: SLOW }),
      run.sleep('deadline', '1s'),
    ])
    await run.step('debit', () => effects.push('debit'))
    return run.step('ship', () => isUp || fail())
  })
  await endOf(t, id)
  isUp = true
  await t.mill.jobs.retry(id)

  expect(await endOf(t, id)).toBe(true)
  expect(effects).toEqual(['debit'])
})

test('a repeated call keeps its position among the steps for the next retry', async () => {
  await using t = await setup()
  await workOnChildren(t.mill, () => 1)
  const id = await startFlow(t.mill, async (run) => {
    await run.step('charge', () => 1)
    await run.call(child, 1, { name: 'invoice' })
    await run.step('ship', () => fail(new GiveUp('no')))
  })
  await endOf(t, id)
  await t.mill.jobs.retry(id, { from: 'charge' })
  await endOf(t, id)

  expect(await stepsOf(t.sql, id)).toEqual(['charge completed', 'invoice completed', 'ship failed'])
  expect((await t.mill.jobs.retry(id, { from: 'invoice', dryRun: true })).repeated).toEqual([
    { kind: 'flow', step: 'invoice' },
  ])
})

test.each(['waitFor', 'receive'])(
  'discardSignals makes a repeated %s get the next signal',
  async (method) => {
    await using t = await setup()
    const id = await startFlow(t.mill, async (run) => {
      const data =
        method === 'waitFor' ? await run.waitFor('go') : (await run.receive('go', ['go'])).data
      return data === 'bad' ? fail(new GiveUp('bad data')) : data
    })
    for (const data of ['bad', 'good']) await t.mill.signal(flow, id, 'go', data)
    await endOf(t, id)
    await t.mill.jobs.retry(id, { from: 'go' })
    expect(await endOf(t, id)).toBe('dead: GiveUp: bad data')
    await t.mill.jobs.retry(id, { from: 'go', discardSignals: true })
    expect(await endOf(t, id)).toBe('good')
  },
)

test.each([
  { goesOn: false, end: 'late' },
  { goesOn: true, end: 'dead: GiveUp: not approved' },
])('a retry repeats the timeout of receive unless the handler continued: %o', async (row) => {
  await using t = await manualSetup()
  const id = await startFlow(t.mill, async (run) => {
    const event = await run.receive('approval', ['go'], { timeout: 100 })
    if (event !== null) return event.data
    if (row.goesOn) await run.step('refund', () => 1)
    throw new GiveUp('not approved')
  })
  await endOf(t, id)
  await t.mill.signal(flow, id, 'go', 'late')
  await t.mill.jobs.retry(id)

  expect(await endOf(t, id)).toBe(row.end)
})

test('a signal that the schema rejects names discardSignals, which skips it', async () => {
  const cart = defineJob('cart', { signals: { add: z.number() }, retry: { failures: 1 } })
  await using t = await setup()
  const items: number[] = []
  const worker = t.mill.worker().handle(cart, async (_input, run) => {
    items.push((await run.receive('event', ['add'])).data)
  })
  await worker.start()
  const { id } = await t.mill.enqueue(cart)
  await t.mill.signal(defineJob('cart', { signals: { add: typed<string>() } }), id, 'add', 'tea')
  expect(await endOf(t, id)).toMatch(/^dead: StepFailedError.*retry with discardSignals/s)
  await t.mill.signal(cart, id, 'add', 2)
  await t.mill.jobs.retry(id, { discardSignals: true })
  await endOf(t, id)

  expect(items).toEqual([2])
})

test('restart rejects options', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, (run) =>
    Reflect.apply(run.restart, run, [undefined, { delay: 1 }]),
  )

  expect(await endOf(t, id)).toMatch(/^dead: InvalidOptionError.*takes only the input/)
})
