import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from '../../src/index.ts'
import { runHandler } from '../../src/testing/index.ts'
import { afterMinutes, now, ENVIRONMENTS } from './shop.ts'

const invoice = defineJob('invoice', { result: typed<string>() })
const order = defineJob('order', {
  result: typed<string[]>(),
  signals: { packed: typed<string>() },
  dedup: { key: 'one', scope: 'live', rerun: true },
})
const batch = defineJob('batch', { result: typed<number>() })

const handlers = defineHandlers()
  .handle(invoice, () => {
    throw new GiveUp('no printer')
  })
  .handle(order, async (_input, run) => {
    const pdf = await run.call(invoice)
    const parcel = await run.waitFor('packed', { timeout: '7d' }).catch(() => 'not packed')
    await run.sleep('before the survey', '1d')
    return [pdf, parcel]
  })
  .handle(batch, async (_input, run) => {
    await Promise.race([
      run.call(invoice),
      run.call(invoice, undefined, { name: 'late', delay: '1h' }),
    ])
    return (await run.callMany(invoice, [undefined, undefined], { name: 'all', settled: true }))
      .completed
  })
const stubs = defineHandlers().handle(invoice, () => 'a.pdf')

describe.each(ENVIRONMENTS)('%s', (_environment, open) => {
  test(
    'a stub returns the result of a child, a signal is sent, and time moves over a sleep',
    { tags: ['slow'] },
    async () => {
      await using mill = await open()
      const { id } = await mill.enqueue(order)
      expect(await mill.drain(handlers, { stubs })).toMatchObject([
        { note: 'waits for the child "invoice"', dueAt: new Date(8.64e15) },
        { kind: 'invoice', outcome: 'completed' },
        { note: 'waits for the signal "packed"', at: now },
      ])
      await mill.signal(order, id, 'packed', 'P-7')
      expect(await mill.drain(handlers, { for: '1d' })).toMatchObject([
        { outcome: 'paused' },
        { result: ['a.pdf', 'P-7'], at: afterMinutes(1_440) },
      ])
      await mill.assertNoLeaks()
    },
  )

  test(
    'time moves over a timeout, and a rerun waits for the workflow',
    { tags: ['slow'] },
    async () => {
      await using mill = await open()
      await mill.enqueue(order)
      await mill.drain(handlers, { stubs })
      await mill.enqueue(order)
      expect(await mill.drain(handlers, { for: '30d' })).toMatchObject([
        { outcome: 'paused', at: afterMinutes(7 * 1_440) },
        { result: ['a.pdf', 'not packed'] },
        { kind: 'order', run: 1, at: afterMinutes(8 * 1_440) },
        { kind: 'invoice', outcome: 'dead' },
        { error: { name: 'CallFailedError' } },
      ])
    },
  )

  test(
    'parallel children need no time, and those that are left are cancelled',
    { tags: ['slow'] },
    async () => {
      await using mill = await open()
      await mill.enqueue(batch)
      expect((await mill.drain(handlers, { stubs })).at(-1)).toMatchObject({ result: 2, at: now })
      await mill.assertNoLeaks()
    },
  )
})

test('runHandler runs the steps up to the first wait, and rejects children', async () => {
  const sleeping = defineHandlers().handle(invoice, async (_input, run) => {
    run.note(await run.step('print', () => 'printed'))
    await run.sleep('dry', '1m')
    return 'a.pdf'
  })
  expect(await runHandler(sleeping, invoice, undefined, { now })).toMatchObject({
    outcome: 'paused',
    note: 'printed',
    dueAt: afterMinutes(1),
  })
  await expect(runHandler(handlers, order)).rejects.toThrow('needs a database')
})
