import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import { metrics } from 'millrace/metrics'
import { testMill } from 'millrace/testing'
import type { TestMill } from 'millrace/testing'
import { expectAlerts } from '../health/alerts.ts'
import { poolOfFile } from '../support/file-database.ts'

const SLOW = { tags: ['slow'] }
const order = defineJob('order', { result: typed<string>(), retry: { failures: 1 } })
const release = (hasPatch: boolean) =>
  defineHandlers().handle(order, async (_, run) => {
    if (hasPatch && (await run.patched('fraud'))) await run.step('check', () => null)
    await run.sleep('cool off', '1s')
    return run.step('pay', () => (hasPatch ? 'new' : 'old'), { atMostOnce: true })
  })
const openMill = async () => testMill({ database: await poolOfFile(), logger: false })
const findings = async (mill: TestMill) =>
  (await mill.health.attention()).filter(({ rule }) => rule === 'patch-missing')

test('after a rollback a patched job backs off without a failure, is reported, and continues with the patch', async () => {
  await using mill = await openMill()
  const { id } = await mill.enqueue(order)
  await mill.drain(release(true))
  expect(await mill.drain(release(false), { for: '6s' })).toHaveLength(4)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
  expect(await findings(mill)).toMatchObject([
    { subject: 'order', job: id, message: expect.stringMatching(/^1 job .*"fraud"/) },
  ])
  await mill.drain(release(true), { for: '5m' })
  expect(await mill.jobs.get(id)).toMatchObject({ result: 'new' })
  expect(await findings(mill)).toEqual([])
})

test(
  'a job that waits for its patch has an alert, can be cancelled, and expires',
  SLOW,
  async () => {
    await using mill = await openMill()
    const late = await mill.enqueue(order, undefined, { expires: '3s' })
    const unwanted = await mill.enqueue(order)
    await mill.drain(release(true))
    await mill.drain(release(false), { for: '1s' })
    expectAlerts([await metrics(mill).text()], ['PatchMissing'], '.*')
    await mill.jobs.cancel(unwanted.id)
    await mill.drain(release(false), { for: '1m' })
    expect(await mill.jobs.get(late.id)).toMatchObject({ state: 'dead', reason: 'expired' })
    expect(await mill.jobs.get(unwanted.id)).toMatchObject({ state: 'cancelled' })
    expect(await findings(mill)).toEqual([])
  },
)

test('the missing patch is no failure if middleware wraps its error', SLOW, async () => {
  await using mill = await openMill()
  const { id } = await mill.enqueue(order)
  await mill.drain(release(true))
  const runs = await mill.drain(release(false), {
    for: '1s',
    middleware: [
      (_, next) => next().catch((cause) => Promise.reject(new Error('failed', { cause }))),
    ],
  })
  expect(runs).toMatchObject([{ error: { missingPatch: 'fraud' } }])
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})

test('a counter that a deploy adds to the carry works with a default', SLOW, async () => {
  await using mill = await openMill()
  const before = defineJob('pages', { carry: { page: 1 } })
  const after = defineJob('pages', { carry: { page: 1, sent: 0 }, result: typed<number>() })
  const { id } = await mill.enqueue(before)
  await mill.drain(
    defineHandlers().handle(before, (_, run) => {
      run.carry.page += 1
      return run.pause({ for: '1s' })
    }),
  )
  const handlers = defineHandlers().handle(after, (_, run) => {
    run.carry.sent ??= 0
    run.carry.sent += 1
    return run.carry.sent < 2 ? run.pause({ for: '1s' }) : run.carry.sent
  })
  await mill.drain(handlers, { for: '1m' })
  expect(await mill.jobs.get(id)).toMatchObject({ result: 2 })
})
