import { expect, test } from 'vitest'
import { manualSetup } from '../support/mill.ts'
import { endOf, flow, workOn } from './flows.ts'

test.each(['before the first run', 'while it runs'])(
  'in a race the signal that was sent first wins: %s',
  async (when) => {
    await using t = await manualSetup()
    const start = () =>
      workOn(t.mill, async (run) => {
        const items: unknown[] = []
        const checkout = run.waitFor('other')
        await run.step('open the cart', () => 1)
        for (;;) {
          const item = await Promise.race([checkout, run.waitFor(`go:${items.length}`)])
          if (item === undefined) return items
          items.push(await run.step(`reserve ${items.length}`, () => item))
        }
      })
    const { id } = await t.mill.enqueue(flow)
    if (when === 'while it runs') await start()
    for (const [index, item] of ['tea', 'milk', 'rice'].entries())
      await t.mill.signal(flow, id, `go:${index}`, item)
    await t.mill.signal(flow, id, 'other')
    await t.mill.signal(flow, id, 'go:3', 'too late')
    if (when === 'before the first run') await start()

    expect(await endOf(t, id)).toEqual(['tea', 'milk', 'rice'])
    const signals = []
    for await (const { name, isRead } of t.mill.jobs.signals(id)) signals.push(`${name} ${isRead}`)
    expect(signals.slice(0, 4)).toEqual(['go:0 true', 'go:1 true', 'go:2 true', 'other true'])
  },
)

test('a signal that no wait has read is listed as unread', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(flow)
  await t.mill.signal(flow, id, 'go:typo')
  await t.mill.signal(flow, id, 'go', 1)
  await t.mill.signal(flow, id, 'go', 2)
  await workOn(t.mill, (run) => run.waitFor('go'))
  await endOf(t, id)

  const { items } = await t.mill.jobs.signals(id, { order: 'newest' }).page()
  expect(items.map(({ name, isRead }) => `${name} ${isRead}`)).toEqual([
    'go false',
    'go true',
    'go:typo false',
  ])
})

test('the callback of a signal that has lost a race still runs', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(flow)
  await workOn(t.mill, async (run) => {
    let isCancelled = false
    const cancel = run.waitFor('other').then(() => (isCancelled = true))
    await Promise.race([cancel, run.step('first', () => 1)])
    await run.step('send', async () => void (await t.mill.signal(flow, id, 'other')))
    await run.sleep('pause', '1s')
    return isCancelled
  })
  expect(await endOf(t, id)).toBe(true)
})
