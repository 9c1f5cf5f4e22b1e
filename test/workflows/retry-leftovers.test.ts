import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob, GiveUp, typed } from 'millrace'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { begin, child, endOf, fail, flow, stepsOf, workOnChildren } from './flows.ts'

const SLOW = { failures: 3, backoff: { type: 'fixed', base: '50s' } } as const

test.each([{ retry: SLOW }, {}])(
  'a retry does not attempt a step that the handler has left behind: %o',
  async (options) => {
    await using at = await setup()
    const effects: string[] = []
    let isUp = false
    const id = await begin(
      at.mill,
      async (run) => {
        try {
          await Promise.all([
            run.step('ship', () => (isUp ? effects.push('ship') : fail()), options),
            run.step('invoice', async () => {
              await until(async () => (await stepsOf(at.sql, run.id)).includes('ship waiting'))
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
    await endOf(at, id)
    isUp = true
    await at.mill.jobs.retry(id)

    expect(await endOf(at, id)).toBe('dead: GiveUp: refunded')
    expect(effects).toEqual(['refund'])
  },
)

test('a retry does not attempt a step that has lost a race', async () => {
  await using at = await manualSetup()
  const effects: string[] = []
  let isUp = false
  const id = await begin(at.mill, async (run) => {
    await Promise.race([
      run.step('card', () => (isUp ? effects.push('card') : fail()), { retry: SLOW }),
      run.sleep('deadline', '1s'),
    ])
    await run.step('debit', () => effects.push('debit'))
    return run.step('ship', () => isUp || fail())
  })
  await endOf(at, id)
  isUp = true
  await at.mill.jobs.retry(id)

  expect(await endOf(at, id)).toBe(true)
  expect(effects).toEqual(['debit'])
})

test('a repeated call keeps its place among the steps for the next retry', async () => {
  await using at = await setup()
  await workOnChildren(at.mill, () => 1)
  const id = await begin(at.mill, async (run) => {
    await run.step('charge', () => 1)
    await run.call(child, 1, { name: 'invoice' })
    await run.step('ship', () => fail(new GiveUp('no')))
  })
  await endOf(at, id)
  await at.mill.jobs.retry(id, { from: 'charge' })
  await endOf(at, id)

  expect(await stepsOf(at.sql, id)).toEqual([
    'charge completed',
    'invoice completed',
    'ship failed',
  ])
  expect((await at.mill.jobs.retry(id, { from: 'invoice', dryRun: true })).repeated).toEqual([
    { kind: 'flow', step: 'invoice' },
  ])
})

test.each(['waitFor', 'receive'])(
  'discardSignals makes a repeated %s get the next signal',
  async (method) => {
    await using at = await setup()
    const id = await begin(at.mill, async (run) => {
      const data =
        method === 'waitFor' ? await run.waitFor('go') : (await run.receive('go', ['go'])).data
      return data === 'bad' ? fail(new GiveUp('bad data')) : data
    })
    for (const data of ['bad', 'good']) await at.mill.signal(flow, id, 'go', data)
    await endOf(at, id)
    await at.mill.jobs.retry(id, { from: 'go' })
    expect(await endOf(at, id)).toBe('dead: GiveUp: bad data')
    await at.mill.jobs.retry(id, { from: 'go', discardSignals: true })
    expect(await endOf(at, id)).toBe('good')
  },
)

test.each([
  { goesOn: false, end: 'late' },
  { goesOn: true, end: 'dead: GiveUp: not approved' },
])('a retry repeats the timeout of receive unless the handler went on: %o', async (row) => {
  await using at = await manualSetup()
  const id = await begin(at.mill, async (run) => {
    const event = await run.receive('approval', ['go'], { timeout: 100 })
    if (event !== null) return event.data
    if (row.goesOn) await run.step('refund', () => 1)
    throw new GiveUp('not approved')
  })
  await endOf(at, id)
  await at.mill.signal(flow, id, 'go', 'late')
  await at.mill.jobs.retry(id)

  expect(await endOf(at, id)).toBe(row.end)
})

test('a signal that the schema refuses names discardSignals, which skips it', async () => {
  const cart = defineJob('cart', { signals: { add: z.number() }, retry: { failures: 1 } })
  await using at = await setup()
  const items: number[] = []
  const worker = at.mill.worker().handle(cart, async (_input, run) => {
    items.push((await run.receive('event', ['add'])).data)
  })
  await worker.start()
  const { id } = await at.mill.enqueue(cart)
  await at.mill.signal(defineJob('cart', { signals: { add: typed<string>() } }), id, 'add', 'tea')
  expect(await endOf(at, id)).toMatch(/^dead: StepFailedError.*retry with discardSignals/s)
  await at.mill.signal(cart, id, 'add', 2)
  await at.mill.jobs.retry(id, { discardSignals: true })
  await endOf(at, id)

  expect(items).toEqual([2])
})

test('restart refuses options', async () => {
  await using at = await setup()
  const id = await begin(at.mill, (run) =>
    Reflect.apply(run.restart, run, [undefined, { delay: 1 }]),
  )

  expect(await endOf(at, id)).toMatch(/^dead: InvalidOptionError.*takes only the input/)
})
