import { expect, test } from 'vitest'
import { untilBlocked } from '../../support/blocked.ts'
import type { Schema } from '../../../src/core/schema.ts'
import { typed } from '../../../src/core/schema.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { gate } from '../../support/gate.ts'
import { countRows, setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const input = typed<{ n: number }>()
const sync = defineJob('sync', { input, dedup: { key: 'k', scope: 'live' } })

test('with live scope an enqueue during the run returns kept, with the id of the running job', async () => {
  await using t = await setup()
  const runs = gate()
  await using worker = t.mill.worker().handle(sync, ({ n }) => runs.enter(String(n)))
  const { id } = await t.mill.enqueue(sync, { n: 1 })
  await worker.start()
  await until(() => runs.now === 1)
  const kept = await t.mill.enqueue(sync, { n: 2 })
  expect(kept).toMatchObject({ id, outcome: 'kept' })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 1, ready: 0, leases: 1 })
  runs.open()
  await until(async () => (await t.mill.jobs.get(id))?.state === 'completed')
  expect(await t.mill.enqueue(sync, { n: 3 })).toMatchObject({ outcome: 'inserted' })
})

test('with live scope an enqueue merges with a pending job', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(sync, { n: 1 })
  const second = await t.mill.enqueue(sync, { n: 2 })
  expect(second).toMatchObject({ id, outcome: 'replaced' })
  expect(await t.mill.enqueue(sync, { n: 3 }, { id: second.asked })).toEqual({
    id,
    outcome: 'kept',
    asked: second.asked,
  })
})

test('a running job with a cancel request does not count as live', async () => {
  await using t = await setup()
  const runs = gate()
  await using worker = t.mill.worker().handle(sync, ({ n }) => runs.enter(String(n)))
  const { id } = await t.mill.enqueue(sync, { n: 1 })
  await worker.start()
  await until(() => runs.now === 1)
  await t.mill.jobs.cancel(id)
  const fresh = await t.mill.enqueue(sync, { n: 2 })
  expect(fresh.outcome).toBe('inserted')
  runs.open()
  await until(async () => (await t.mill.jobs.get(fresh.id))?.state === 'completed')
})

test('with pending scope a running job does not count', async () => {
  await using t = await setup()
  const runs = gate()
  const kind = defineJob('sync', { input, dedup: 'k' })
  await using worker = t.mill.worker().handle(kind, ({ n }) => runs.enter(String(n)))
  await t.mill.enqueue(kind, { n: 1 })
  await worker.start()
  await until(() => runs.now === 1)
  expect(await t.mill.enqueue(kind, { n: 2 })).toMatchObject({ outcome: 'inserted' })
  runs.open()
})

test('an enqueue waits for an earlier one of its key, and sees what became of that job', async () => {
  await using t = await setup()
  const runs = gate()
  const held = await t.session()
  await held.query('begin')
  const first = await t.mill.in(held).enqueue(sync, { n: 1 })
  const second = t.mill.enqueue(sync, { n: 2 })
  // It waits for the key before it reads the job: an earlier read would be out of date.
  await untilBlocked(t.sql)
  await held.query('commit')
  expect(await second).toMatchObject({ id: first.id, outcome: 'replaced' })
  await using worker = t.mill.worker().handle(sync, ({ n }) => runs.enter(String(n)))
  await worker.start()
  await until(() => runs.now === 1)
  expect(await t.mill.enqueue(sync, { n: 3 })).toMatchObject({ id: first.id, outcome: 'kept' })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 1 })
  runs.open()
})

test('when a pending job is claimed during the merge decision, no second job of its key is created', async () => {
  await using t = await setup()
  let decide: (() => void) | undefined
  let parses = 0
  const decided = new Promise<void>((resolve) => {
    decide = resolve
  })
  const slowly: Schema<{ n: number }, { n: number }> = {
    '~standard': {
      version: 1,
      vendor: 'test',
      async validate() {
        parses += 1
        if (parses === 2) await decided
        return { value: { n: 0 } }
      },
    },
  }
  const slow = defineJob('sync', {
    input: slowly,
    dedup: { key: 'k', scope: 'live' },
    merge: () => 'replace',
  })
  const runs = gate()
  const { id } = await t.mill.enqueue(sync, { n: 1 })
  const enqueued = t.mill.enqueue(slow, { n: 2 })
  await until(() => parses === 2)
  await using worker = t.mill.worker().handle(sync, ({ n }) => runs.enter(String(n)))
  await worker.start()
  await until(() => runs.now === 1)
  decide?.()
  expect(await enqueued).toMatchObject({ id, outcome: 'kept' })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 1, leases: 1 })
  runs.open()
})

test(
  'with many sessions that enqueue one key, and jobs of 0 ms, no two jobs are ever live',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const clients = await Promise.all([1, 2, 3].map(() => setup({ schema: t.schema })))
    let live = 0
    let maxLive = 0
    await using worker = t.mill.worker().handle(sync, async () => {
      live += 1
      maxLive = Math.max(maxLive, live)
      await new Promise((resolve) => {
        setImmediate(resolve)
      })
      live -= 1
    })
    await worker.start()
    const results = await Promise.all(
      clients.map(async ({ mill }) => {
        const ids: string[] = []
        for (let n = 0; n < 60; n += 1) ids.push((await mill.enqueue(sync, { n })).id)
        return ids
      }),
    )
    expect(results.flat().filter((id) => id.length === 26)).toHaveLength(180)
    expect(maxLive).toBe(1)
    await Promise.all(clients.map((client) => client.close()))
  },
)

test('a run that enqueues its own key does not get its own job back', async () => {
  await using t = await setup()
  const runs: number[] = []
  await using worker = t.mill.worker().handle(sync, async ({ n }, run) => {
    runs.push(n)
    if (n < 3) await run.enqueue(sync, { n: n + 1 })
  })
  await worker.start()
  await t.mill.enqueue(sync, { n: 1 })
  await until(() => runs.length === 3)
  await until(async () => (await countRows(t.sql, t.schema)).finished === 3)
  expect(runs).toEqual([1, 2, 3])
})
