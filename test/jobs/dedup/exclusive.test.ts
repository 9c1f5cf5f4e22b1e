import { expect, test } from 'vitest'
import { defineHandlers, defineJob, RetryIn, typed } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { assertEachJobInOneTable, manualSetup, setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { claimOnly, completeAll } from './claims.ts'

const input = typed<number>()
const dedup = { key: 'k', scope: 'live', rerun: true } as const
const sync = defineJob('sync', { input, dedup })
const sum = defineJob('sum', { input, dedup, merge: (a, b) => ({ input: a.input + b.input }) })

test('a replacing rerun supersedes its job when that is pending again', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(sync, 1)
  const job = await claimOnly(t, sync)
  const rerun = await t.mill.enqueue(sync, 2)
  await job.retry({ delay: '1d' })
  expect(await t.mill.enqueue(sync, 3)).toMatchObject({ id: rerun.id })
  // The call may have locked the rerun when it was to be released.
  t.clock.advance(10_000)
  expect(await completeAll(t, sync)).toEqual([[3]])
  expect(await t.mill.jobs.get(job.id)).toMatchObject({ supersededBy: rerun.id })
})

test('any other rerun takes the later calls, and waits for the end of its job', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(sum, 1)
  const job = await claimOnly(t, sum)
  const rerun = await t.mill.enqueue(sum, 10)
  await job.retry({ delay: '1s' })
  await t.mill.enqueue(sum, 100)
  expect(await completeAll(t, sum)).toEqual([])
  expect(JSON.stringify(await t.mill.jobs.explain(rerun.id))).toContain(job.id)
  t.clock.advance(1_000)
  expect(await completeAll(t, sum)).toEqual([[1], [110]])
})

test('a rerun still waits after a reschedule, and after a call with another scope', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(sync, 1)
  const job = await claimOnly(t, sync)
  const rerun = await t.mill.enqueue(sync, 2)
  await t.mill.enqueue(sync, 3, { dedup: { scope: 'pending' } })
  await t.mill.jobs.reschedule(rerun.id, { delay: 0 })
  expect(await completeAll(t, sync)).toEqual([])
  await job.complete(undefined)
  expect(await completeAll(t, sync)).toEqual([[3]])
})

test('a manual retry waits for the live job of its key, also with the scope of a call', async () => {
  await using t = await manualSetup()
  const plain = defineJob('plain', { input })
  const options = { dedup: { key: 'k', scope: 'live' } } as const
  const { id } = await t.mill.enqueue(plain, 1, options)
  await t.mill.jobs.cancel(id)
  await t.mill.enqueue(plain, 2, options)
  const live = await claimOnly(t, plain)
  await t.mill.jobs.retry(id)
  expect(await completeAll(t, plain)).toEqual([])
  await live.release()
  expect(await completeAll(t, plain)).toEqual([[2], [1]])
  expect(await t.mill.jobs.get(id)).toMatchObject({ run: 1, failures: 0 })
})

test('jobs that are retried together run one at a time, the oldest first', async () => {
  await using t = await manualSetup()
  for (const n of [1, 2, 3]) await t.mill.jobs.cancel((await t.mill.enqueue(sum, n)).id)
  await t.mill.jobs.retry({ kind: sum })
  expect(await completeAll(t, sum)).toEqual([[1], [2], [3]])
})

test('a manual retry waits for a suspended workflow of its key', { tags: ['slow'] }, async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const steps: string[] = []
  const handlers = defineHandlers().handle(sync, async (n, run) => {
    await run.step('start', () => void steps.push(`start ${n}`))
    await run.sleep('wait', '1m')
    steps.push(`end ${n}`)
  })
  const { id } = await mill.enqueue(sync, 1)
  await mill.jobs.cancel(id)
  await mill.enqueue(sync, 2)
  await mill.drain(handlers, { for: '1s' })
  await mill.jobs.retry(id)
  await mill.drain(handlers, { for: '5m' })
  expect(steps).toEqual(['start 2', 'end 2', 'start 1', 'end 1'])
})

test(
  'workers that race for retried jobs run one at a time, and complete all',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using other = await setup({ schema: t.schema })
    for (let n = 0; n < 20; n += 1) await t.mill.jobs.cancel((await t.mill.enqueue(sum, n)).id)
    let [running, peak, completed] = [0, 0, 0]
    const handlers = defineHandlers().handle(sum, async (_, run) => {
      peak = Math.max(peak, (running += 1))
      await t.mill.jobs.get(run.id)
      running -= 1
      if (run.number === 1) throw new RetryIn(1)
      completed += 1
    })
    for (const { mill } of [t, other]) await mill.worker({ concurrency: 2 }).use(handlers).start()
    await t.mill.jobs.retry({ kind: sum })
    await until(() => completed === 20)
    expect(peak).toBe(1)
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)
