import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { until } from '../support/until.ts'
import { countOf, manualReplicas, SLOW } from './replicas.ts'

const options = { input: typed<number>(), queue: 'crm', group: 'acme' }

test('a paused job gives up its slot when a job with a newer input becomes due', SLOW, async () => {
  const sync = defineJob('sync', {
    ...options,
    dedup: () => 'key',
    limits: { perGroup: { concurrency: 1, counts: 'jobs' } },
  })
  await using t = await manualReplicas()
  const older = await t.mill.enqueue(sync, 1)
  const [handle] = await t.mill.claim({ kinds: [sync] })
  const newer = await t.mill.enqueue(sync, 2, { delay: '5s' })
  await handle?.pause({ for: '365d' })
  const started: number[] = []
  await t.mill
    .worker()
    .handle(sync, (input) => void started.push(input))
    .start()
  await t.pass(4_000, 2_000)
  expect(await t.mill.jobs.get(older.id)).toMatchObject({ state: 'pending' })
  await t.passUntil(() => started.length > 0, 5_000)
  expect(started).toEqual([2])
  expect(await t.mill.jobs.get(older.id)).toMatchObject({ supersededBy: newer.id })
})

test('a drain supersedes a paused slot holder when its successor is due', SLOW, async () => {
  const sync = defineJob('sync', {
    ...options,
    dedup: () => 'key',
    limits: { perGroup: { concurrency: 1, counts: 'jobs' } },
  })
  await using mill = await testMill({ database: await poolOfFile() })
  const older = await mill.enqueue(sync, 1)
  const [handle] = await mill.claim({ kinds: [sync] })
  const newer = await mill.enqueue(sync, 2, { delay: '5s' })
  await handle?.pause({ for: '365d' })
  const started: number[] = []
  const handlers = defineHandlers().handle(sync, (input) => void started.push(input))
  await mill.drain(handlers, { for: '4s' })
  expect(await mill.jobs.get(older.id)).toMatchObject({ state: 'pending' })
  await mill.drain(handlers, { for: '2s' })
  expect(started).toEqual([2])
  expect(await mill.jobs.get(older.id)).toMatchObject({ supersededBy: newer.id })
})

test('a rerun uses no tokens while the job before it waits for its batch', async () => {
  const index = defineJob('index', {
    ...options,
    dedup: { key: () => 'key', scope: 'live', rerun: true },
    limits: { rate: { limit: 2, per: '1d', burst: 2 } },
  })
  await using t = await manualReplicas()
  const started: number[] = []
  await t.mill.enqueue(index, 1)
  await t.mill
    .worker()
    .handleMany(index, (jobs) => void started.push(...jobs.map(({ input }) => input)), {
      size: 10,
      within: '5s',
    })
    .start()
  await until(() => countOf(t.sql, 'leases'))
  for (const input of [2, 3, 4]) {
    await t.mill.enqueue(index, input)
    await t.pass(1_000)
  }
  await t.passUntil(() => started.length === 2, 2_000)
  expect(started).toEqual([1, 4])
})
