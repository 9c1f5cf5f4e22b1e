import { expect, test } from 'vitest'
import { defineHandlers, defineJob } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { setup } from '../../support/mill.ts'

test('only a plain key that replaces makes a schedule skip by default', async () => {
  await using t = await setup()
  const plain = defineJob('a', { dedup: 'k' })
  const cases = [
    ['skip', { kind: plain }],
    ['skip', { kind: defineJob('a'), dedup: 'k' }],
    ['allow', { kind: plain, overlap: 'allow' }],
    ['allow', { kind: plain, dedup: { scope: 'pending' } }],
    ['allow', { kind: defineJob('a') }],
    ['allow', { kind: defineJob('a', { dedup: () => undefined }) }],
    ['allow', { kind: defineJob('a', { dedup: 'k', merge: 'keep' }) }],
    ['allow', { kind: defineJob('a', { dedup: { key: 'k', scope: 'live', rerun: true } }) }],
    ['allow', { kind: defineJob('a', { dedup: { key: 'k', debounce: '1s' } }) }],
    ['skip', { kind: plain }],
  ] as const
  const overlaps = []
  for (const [, options] of cases)
    overlaps.push((await t.mill.schedule('s', { every: '1d', ...options })).overlap)
  expect(overlaps).toEqual(cases.map(([overlap]) => overlap))
})

test('a failing job of a keyed schedule dies, and the schedule continues', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const retry = { failures: 3, backoff: { type: 'fixed', base: '25m', jitter: 0 } } as const
  const backup = defineJob('backup', { dedup: 'disk', retry })
  await mill.schedule('backup', { every: '20m', kind: backup })
  const handlers = defineHandlers().handle(backup, () => Promise.reject(new Error('disk full')))
  await mill.drain(handlers, { for: '90m' })
  const { items } = await mill.jobs.list({ schedule: 'backup' }).page()
  expect(items.map(({ state }) => state).toSorted()).toEqual(['dead', 'pending'])
})

test('a job that outlasts the interval of its keyed schedule keeps its carry', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const sync = defineJob('sync', { dedup: 'shop', carry: { page: 1 } })
  await mill.schedule('sync', { every: '10m', kind: sync })
  const pages: number[] = []
  const handlers = defineHandlers().handle(sync, (_, run) => {
    pages.push(run.carry.page)
    run.carry.page += 1
    return run.carry.page > 4 ? undefined : run.pause({ for: '6m' })
  })
  await mill.drain(handlers, { for: '31m' })
  expect(pages).toEqual([1, 2, 3, 4, 1])
})
