import { expect, test } from 'vitest'
import { GiveUp } from 'millrace'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import {
  startFlow,
  child,
  endOf,
  fail,
  hookedWorkflow,
  untilSuspended,
  workOnChildren,
} from '../workflows/flows.ts'
import { boardOf } from './board.ts'

test('values, errors and names of steps obey payloads and redact', { tags: ['slow'] }, async () => {
  await using at = await setup()
  const { mill } = at
  await workOnChildren(mill, () => 'diagnosis')
  const id = await startFlow(mill, async (run) => {
    await run.call(child, 1)
    await run.step('charge', () => ({ receipt: 'r-7', token: 'hunter2' }))
    await run.step('long', () => ({ text: 'x'.repeat(3_000), token: 'hunter2' }))
    await run.step('ship', () => fail(new GiveUp('Bearer hunter2'))).catch(() => null)
    await run.waitFor('go:ada@example.org')
  })
  await until(async () => (await mill.jobs.explain(id)).summary.includes('go:ada'))

  for (const route of [`api/jobs/${id}`, `api/jobs/${id}/steps?full=true`]) {
    const { text } = await boardOf(mill).get(route)
    expect(text).toContain('r-7')
    expect(text).not.toMatch(/hunter2|diagnosis/)
    expect(text.includes('x'.repeat(3_000))).toBe(route.endsWith('full=true'))
    const viewed = await boardOf(mill, {
      access: () => 'view',
      redact: (value, { part }) => (part === 'step' ? String(value).split(':')[0] : value),
    }).get(route)
    expect(viewed.text).toContain('"charge"')
    expect(viewed.text).not.toMatch(/r-7|x{100}|ada@/)
  }
})

test('an operator sends a signal; a viewer, bad data and an unknown job are rejected', async () => {
  await using at = await setup()
  const id = await startFlow(at.mill, (run) => run.waitFor('go:1'))
  await untilSuspended(at.sql, id)
  const send = (more: object, level: 'view' | 'operate' = 'operate') =>
    boardOf(at.mill, { access: () => level }).post('api/jobs/signal', {
      id,
      name: 'go:1',
      ...more,
    })

  expect((await send({}, 'view')).status).toBe(403)
  expect((await send({ id: '0'.repeat(26) })).status).toBe(404)
  for (const bad of [{ data: '{' }, { data: {} }, { name: ' ' }, { name: 'a\0' }]) {
    expect((await send(bad)).status).toBe(400)
  }
  expect((await at.sql.query('select from signals')).rowCount).toBe(0)
  expect((await send({ data: '[7]' })).json).toMatchObject({ applied: 1 })
  expect(await endOf(at, id)).toEqual([7])
  expect((await send({})).json).toMatchObject({ matched: 1, applied: 0 })
})

test(
  'a signal that is sent again with its signalId is stored once',
  { tags: ['slow'] },
  async () => {
    await using at = await setup()
    const id = await startFlow(at.mill, (run) => run.sleep('a day', '1d'))
    const board = boardOf(at.mill, { access: () => 'operate' })
    const send = (signalId: string) => board.post('api/jobs/signal', { id, name: 'go', signalId })

    for (const signalId of ['a', 'a', 'b']) expect((await send(signalId)).status).toBe(200)
    expect((await send('a\0')).status).toBe(400)
    expect((await at.mill.jobs.signals(id).page()).items).toHaveLength(2)
  },
)

test(
  'a retry reports a workflow whose hook has run, and takes force and from together',
  { tags: ['slow'] },
  async () => {
    await using at = await setup()
    const id = await hookedWorkflow(at.mill)
    const board = boardOf(at.mill, { access: () => 'operate' })
    const retry = (more: object) => board.post('api/jobs/retry', { ids: [id], ...more })

    expect((await retry({ from: 1 })).json).toMatchObject({
      applied: 0,
      blocked: [{ id, reason: 'hook-has-run' }],
    })
    expect((await retry({ from: 99, force: true })).status).toBe(400)
    expect((await retry({ from: 1, force: true })).json).toMatchObject({ applied: 1 })
  },
)
