import { expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import type { HookInput } from 'millrace'
import { testMill } from 'millrace/testing'
import { collect } from '../support/collect.ts'
import { poolOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import {
  child,
  childrenOf,
  endOf,
  fail,
  flow,
  startFlow,
  untilSuspended,
  workOnChildren,
} from './flows.ts'

const refund = defineJob('refund', { input: typed<HookInput<string>>() })
const ship = defineJob('ship', { input: typed<string>() })
const order = defineJob('order', {
  input: typed<string>(),
  whenDead: refund,
  whenCancelled: refund,
})

/**
 * A workflow calls an order for `old`, which dies, and is retried with `new`. `isLive`: the old order was retried in
 * between, and waits for a child of its own.
 */
async function afterDetach({ isLive = false, isHookBroken = false } = {}) {
  const mill = await testMill({ database: await poolOfFile() })
  const jobsOf = (kind?: string) => collect(mill.jobs.list(kind === undefined ? {} : { kind }))
  const refunds: string[] = []
  let customer = 'old'
  const handlers = defineHandlers()
    .handle(flow, (_, run) => run.call(order, customer))
    .handle(ship, () => undefined)
    .handle(refund, ({ input, reason }, run) => {
      if (isHookBroken && run.number === 1) fail(new GiveUp('no refund'))
      refunds.push(`${input} ${reason}`)
    })
    .handle(order, async (name, run) => {
      if (name === 'new') return
      if (run.number === 1) fail(new GiveUp('declined'))
      await run.call(ship, name, { delay: '1h' })
    })
  const drain = () => mill.drain(handlers, { for: '1s' })
  const { id } = await mill.enqueue(flow)
  await drain()
  const old = (await jobsOf('order'))[0]?.id ?? ''
  if (isLive) await mill.jobs.retry(old).then(drain)
  customer = 'new'
  await mill.jobs.retry(id, { from: 'order', force: true })
  await drain()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  const kinds = async () => (await jobsOf()).map(({ kind }) => kind).toSorted()
  return { mill, id, old, refunds, drain, kinds, [Symbol.asyncDispose]: () => mill.close() }
}

test.each([
  [false, ['old gave-up']],
  [true, ['old gave-up', 'old cancelled']],
])('each end of a detached child fires one hook (live: %s)', async (isLive, refunds) => {
  await using t = await afterDetach({ isLive })
  expect(await t.mill.jobs.retry({ state: ['dead', 'cancelled'] })).toMatchObject({ applied: 0 })
  await t.drain()
  expect(t.refunds).toEqual(refunds)
})

test(
  'a filter retries the dead hook of a detached child, but not the child',
  { tags: ['slow'] },
  async () => {
    await using t = await afterDetach({ isHookBroken: true })
    expect(await t.mill.jobs.retry({ state: 'dead' })).toMatchObject({
      applied: 1,
      blocked: [{ id: t.old }],
    })
    await t.drain()
    expect(t.refunds).toEqual(['old gave-up'])
  },
)

test(
  'the children of a detached child are cancelled before its replacement starts',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    let input = 1
    const id = await startFlow(t.mill, (run) => run.call(child, input))
    await untilSuspended(t.sql, id)
    const [old = ''] = await childrenOf(t.sql, id)
    await t.mill.jobs.cancel(id)
    await t.mill.jobs.retry(old)
    await workOnChildren(t.mill, async (n, run) =>
      n === 1
        ? run.call(ship, 'old')
        : (await collect(t.mill.jobs.list({ kind: 'ship' })))[0]?.state,
    )
    await untilSuspended(t.sql, old)
    input = 2
    await t.mill.jobs.retry(id, { from: 'child' })
    expect(await endOf(t, id)).toBe('cancelled')
  },
)

test.each([false, true])(
  'removing descendants erases a detached child with its hooks and children (live: %s)',
  { tags: ['slow'] },
  async (isLive) => {
    await using t = await afterDetach({ isLive })
    expect(await t.mill.jobs.remove(t.id, { descendants: true })).not.toHaveProperty('left')
    expect(await t.kinds()).toEqual([])
  },
)

test('removing only the parent reports a detached child as left', { tags: ['slow'] }, async () => {
  await using t = await afterDetach()
  expect(await t.mill.jobs.remove(t.id)).toMatchObject({
    left: 3,
    leftIds: expect.arrayContaining([t.old]),
  })
})

test(
  'removing a detached child erases its hooks, and the parent still leads to its children',
  { tags: ['slow'] },
  async () => {
    await using t = await afterDetach({ isLive: true })
    expect(await t.mill.jobs.remove(t.old)).toMatchObject({ applied: 1, left: 1 })
    expect(await t.kinds()).toEqual(['flow', 'order', 'ship'])
    await t.mill.jobs.remove(t.id, { descendants: true })
    expect(await t.kinds()).toEqual([])
  },
)

test(
  'a pending hook of a detached child delays the erasure of the parent',
  { tags: ['slow'] },
  async () => {
    await using t = await afterDetach({ isHookBroken: true })
    await t.mill.jobs.retry({ kind: 'refund' })
    expect(await t.mill.jobs.remove(t.id, { descendants: true })).toMatchObject({ applied: 0 })
    await t.drain()
    await t.mill.jobs.remove(t.id, { descendants: true })
    expect([t.refunds, await t.kinds()]).toEqual([['old gave-up'], []])
  },
)
