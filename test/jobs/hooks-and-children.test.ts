// @module-tag slow
import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { HookInput, Mill } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { until } from '../support/until.ts'
import { fail } from '../workflows/flows.ts'

const ONCE = { retry: { failures: 1 } }
const refund = defineJob('refund', { input: typed<HookInput<string>>(), ...ONCE })
const order = defineJob('order', { input: typed<string>(), whenDead: refund, ...ONCE })
const parent = defineJob('parent', ONCE)

const AN_HOUR = { for: '1h' } as const
const newMill = async () => testMill({ database: await poolOfFile() })
const refunding = defineHandlers().handle(refund, () => undefined)
const idOf = async (mill: Mill, kind: string) =>
  (await mill.jobs.list({ kind }).page()).items[0]?.id

describe('a child job', () => {
  const ship = defineJob('ship', { retry: { failures: 1 } })
  const shipping = defineHandlers().handle(ship, () => fail())

  test.each([
    { level: 'parent', called: ship },
    { level: 'grandparent', called: parent },
  ])('is not retried after the hook of its $level has run', async ({ called }) => {
    await using mill = await newMill()
    const { id: workflow } = await mill.enqueue(order, 'x')
    const calling = defineHandlers()
      .handle(order, (_input, run) => run.call(called, undefined))
      .handle(parent, (_input, run) => run.call(ship, undefined))
    await mill.drain([calling, shipping])
    const id = await idOf(mill, 'ship')
    const filter = { state: 'dead', kind: 'ship' } as const

    expect(await mill.jobs.retry(filter, { force: true })).toMatchObject({
      applied: 0,
      blocked: [{ id, reason: 'hook-unfinished', workflow }],
    })
    await mill.drain(refunding)
    for (const dryRun of [true, false]) {
      expect(await mill.jobs.retry(filter, { dryRun })).toMatchObject({
        applied: 0,
        skipped: 1,
        blocked: [{ id, reason: 'hook-has-run', workflow }],
      })
    }
    expect(await mill.jobs.retry({ state: 'dead' })).toMatchObject({ applied: 0 })
    expect(await mill.jobs.retry(filter, { force: true })).toMatchObject({ applied: 1 })
  })

  test.each([
    { how: 'removed', called: ship },
    { how: 'removed', called: parent },
    { how: 'cleaned up', called: ship },
    { how: 'expired', called: ship },
  ])('stays blocked when its compensated workflow is $how: %#', async ({ how, called }) => {
    await using mill = await newMill()
    const { id: workflow } = await mill.enqueue(order, 'x', { keep: { dead: '1h' } })
    const calling = defineHandlers()
      .handle(order, (_input, run) => run.call(called, undefined))
      .handle(parent, (_input, run) => run.call(ship, undefined))
    await mill.drain([calling, shipping, refunding])
    if (how === 'removed') {
      await mill.jobs.remove(workflow)
      await mill.jobs.remove({ kind: 'parent' })
    } else if (how === 'cleaned up') {
      await mill.jobs.cleanup({ kind: 'order', state: 'dead', finishedBefore: new Date(8e12) })
    } else {
      mill.advance('2h')
      await mill
        .worker()
        .handle(refund, () => undefined)
        .start()
      await until(async () => {
        mill.advance('1m')
        return (await mill.jobs.get(workflow)) === null
      })
    }

    expect(await mill.jobs.get(workflow)).toBeNull()
    expect(await mill.jobs.retry({ kind: 'ship' })).toMatchObject({
      applied: 0,
      blocked: [{ reason: 'hook-obsolete' }],
    })
    expect(await mill.jobs.retry({ kind: 'ship' }, { force: true })).toMatchObject({ applied: 1 })
  })

  test('is deleted together with its compensated workflow, and the audit log omits the hook', async () => {
    await using mill = await newMill()
    await mill.enqueue(order, 'x')
    const calling = defineHandlers().handle(order, (_input, run) => run.call(ship, undefined))
    await mill.drain([calling, shipping, refunding])

    expect(await mill.jobs.remove({ state: 'dead' })).toMatchObject({ applied: 2 })
    expect((await mill.jobs.list({}).page()).items).toEqual([])
    const { items } = await mill.decisions.list({ what: 'remove-jobs' }).page()
    expect(items).toMatchObject([{ count: 2 }])
  })

  test('runs again when its compensated parent is retried with force', async () => {
    await using mill = await newMill()
    const { id } = await mill.enqueue(order, 'x')
    const calling = defineHandlers().handle(order, (_input, run) => run.call(ship, undefined))
    await mill.drain([calling, shipping, refunding])

    await mill.jobs.retry(id, { force: true })
    const runs = await mill.drain(calling.handle(ship, () => undefined))
    expect(runs).toContainEqual(expect.objectContaining({ kind: 'ship', outcome: 'completed' }))
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  })

  test('is retried if its dead parent has no hook', async () => {
    await using mill = await newMill()
    await mill.enqueue(parent)
    await mill.drain(shipping.handle(parent, (_input, run) => run.call(ship, undefined)))
    expect(await mill.jobs.retry({ kind: 'ship' })).toEqual({ matched: 1, applied: 1, next: null })
    await mill.drain(shipping)
    await mill.jobs.remove({ kind: 'parent' })
    expect(await mill.jobs.retry({ kind: 'ship' })).toMatchObject({ applied: 1 })
  })

  test('of a hook is not retried with the original job, or later', async () => {
    await using mill = await newMill()
    await mill.enqueue(order, 'x')
    const handlers = shipping
      .handle(order, () => fail())
      .handle(refund, (_input, run) => run.call(ship, undefined))
    await mill.drain(handlers, AN_HOUR)
    const [id, workflow] = [await idOf(mill, 'ship'), await idOf(mill, 'refund')]
    const blocked = [
      { id: workflow, reason: 'hook-obsolete' },
      { id, reason: 'hook-obsolete', workflow },
    ]

    for (const applied of [1, 0]) {
      const result = await mill.jobs.retry({ state: 'dead' })
      expect(result).toMatchObject({ applied, skipped: 2 })
      expect(result.blocked).toEqual(expect.arrayContaining(blocked))
    }
  })
})
