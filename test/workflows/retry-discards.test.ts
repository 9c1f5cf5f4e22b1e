// @module-tag slow
import { expect, test } from 'vitest'
import { GiveUp } from 'millrace'
import { setup } from '../support/mill.ts'
import { child, endOf, fail, flow, startFlow, workOnChildren } from './flows.ts'

const giveUp = (message = 'rejected'): never => fail(new GiveUp(message))

test('a discarded signal is not accepted again under its id', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, async (run) => giveUp(String(await run.waitFor('go'))))
  await t.mill.signal(flow, id, 'go', 'old', { id: 'first' })
  await endOf(t, id)
  await t.mill.jobs.retry(id, { from: 'go', discardSignals: true })
  await t.mill.signal(flow, id, 'go', 'old', { id: 'first' })
  await t.mill.signal(flow, id, 'go', 'new', { id: 'second' })
  expect(await endOf(t, id)).toBe('dead: GiveUp: new')
})

test('a signal that names its draft never approves another one', async () => {
  await using t = await setup()
  let drafts = 0
  const id = await startFlow(t.mill, async (run) => {
    const draft = await run.step('draft', () => (drafts += 1))
    giveUp(String(await run.waitFor(`go:${draft}`)))
  })
  for (const by of ['ada', 'bob']) await t.mill.signal(flow, id, 'go:1', by)
  await endOf(t, id)
  await t.mill.jobs.retry(id, { from: 'draft' })
  await t.mill.signal(flow, id, 'go:2', 'eve')
  expect(await endOf(t, id)).toBe('dead: GiveUp: eve')
})

test.each(['call', 'callMany'])(
  'a retry by filter skips the child of a discarded %s that the workflow has not repeated',
  async (method) => {
    await using t = await setup()
    let drafts = 0
    await workOnChildren(t.mill, () => giveUp())
    const id = await startFlow(t.mill, async (run) => {
      if ((await run.step('draft', () => (drafts += 1))) === 1)
        await (method === 'call' ? run.call(child, 1) : run.callMany(child, [1], { settled: true }))
      giveUp()
    })
    await endOf(t, id)
    await t.mill.jobs.retry(id, { from: 'draft' })
    await endOf(t, id)

    const blocked = [{ workflow: id, isCaught: true }]
    expect(await t.mill.jobs.retry({ kind: child })).toMatchObject({ applied: 0, blocked })
    expect(await t.mill.jobs.retry({ state: 'dead' })).toMatchObject({ applied: 1, blocked })
  },
)
