import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'

const order = defineJob('order', {
  input: typed<string>(),
  dedup: { key: (key) => key, scope: 'pending' },
  merge: 'independent',
  signals: { paid: typed<number>() },
})

// The two filters use different statements.
test.each([{ dedupKey: 'a' }, { dedupKey: 'a', queue: 'default' }])(
  'the filter %j finds the jobs of the key, also after a cursor',
  async (filter) => {
    await using t = await manualSetup()
    const { mill } = t
    await mill.enqueue(order, 'a')
    await mill.claim({ kinds: [order] })
    await mill.enqueue(defineJob('other', { dedup: 'a' }))
    t.clock.advance(1_000)
    await mill.enqueueMany(order, ['b', 'a', 'a'])
    const matches = async (more: object): Promise<number> =>
      (await mill.jobs.cancel({ kind: order, ...filter, ...more }, { dryRun: true })).matched

    expect(await matches({ state: 'pending' })).toBe(2)
    expect(await matches({ state: 'running' })).toBe(1)
    expect(await matches({ createdBefore: new Date(t.clock.now()) })).toBe(1)
    expect(await matches({ kind: [order, order, 'other'] })).toBe(4)
    expect(await matches({ queue: 'elsewhere' })).toBe(0)
    const all = { matched: 3, applied: 3 }
    expect(await mill.signal(order, filter, 'paid', 1)).toEqual(all)
    const { next } = await mill.jobs.cancel({ kind: order, ...filter }, { limit: 1 })
    const rest = await mill.jobs.cancel({ kind: order, ...filter }, { cursor: next })
    expect(rest).toEqual({ matched: 2, applied: 2, next: null })
    expect(
      await mill.jobs.retry({ kind: order, ...filter, state: 'cancelled' }, { dryRun: true }),
    ).toMatchObject({ matched: 2 })
  },
)
