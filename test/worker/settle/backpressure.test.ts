import { expect, test } from 'vitest'
import type { Worker } from '../../../src/index.ts'
import { index, numbers, single, untilRows } from '../../batches/support.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { countRows, manualSetup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'

const SLOW = { tags: ['slow'] }
const JOBS = 300

function noop(): void {}

/** How many jobs the worker takes while no outcome can be written. Afterwards it must finish all, without a timer. */
async function heldWhileBlocked(
  t: Setup,
  worker: Worker,
  enqueue?: () => Promise<void>,
): Promise<number> {
  using statements = watchStatements(t.schema)
  const blocker = await t.session()
  await blocker.query('begin; lock table finished in share mode')
  await worker.start()
  await enqueue?.()
  await untilBlocked(t.sql)
  await statements.stalled()
  const { leases } = await countRows(t.sql, t.schema)
  await blocker.query('rollback')
  await untilRows(t, 'finished', JOBS)
  return leases
}

test.for([0, 10])(
  'with ahead: %i a worker holds at most five times concurrency plus prefetch',
  async (ahead) => {
    await using t = await manualSetup()
    await t.mill.enqueueMany(single, numbers(JOBS))
    const worker = t.mill.worker({ concurrency: 5, ahead }).handle(single, noop)
    expect(await heldWhileBlocked(t, worker)).toBeLessThanOrEqual(5 * (5 + ahead))
  },
)

test(
  'at-most-once jobs are not prefetched, so the default of ahead does not raise their bound',
  SLOW,
  async () => {
    await using t = await manualSetup()
    await t.mill.enqueueMany(single, numbers(JOBS), { retry: { failures: 1, crashes: 1 } })
    const worker = t.mill.worker({ concurrency: 5 }).handle(single, noop)
    expect(await heldWhileBlocked(t, worker)).toBeLessThanOrEqual(25)
  },
)

test('the bound includes jobs that start as they are enqueued', SLOW, async () => {
  await using t = await manualSetup()
  const worker = t.mill.worker({ concurrency: 5, ahead: 0 }).handle(single, noop)
  const held = await heldWhileBlocked(t, worker, async () => {
    for (const number of numbers(JOBS)) await t.mill.enqueue(single, number)
  })
  expect(held).toBeLessThanOrEqual(25)
})

test('a full batch counts as one job', SLOW, async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(index, numbers(JOBS))
  const worker = t.mill.worker({ concurrency: 2 }).handleMany(index, noop, { size: 10 })
  const held = await heldWhileBlocked(t, worker, () => untilRows(t, 'leases limit 60', 60))
  expect(held).toBeLessThanOrEqual(100)
})

test('a batch handler does not raise the bound of other kinds', SLOW, async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(single, numbers(JOBS))
  const worker = t.mill.worker({ concurrency: 5, ahead: 0 }).handle(single, noop)
  worker.handleMany(index, noop, { size: 1_000 })
  expect(await heldWhileBlocked(t, worker)).toBeLessThanOrEqual(25)
})
