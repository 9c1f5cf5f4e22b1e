import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob } from 'millrace'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { runProcess } from './flow-process.ts'
import { child, endOf, flow, untilSuspended, workOn, workOnChildren } from './flows.ts'
import type { FlowHandler } from './flows.ts'

const unhandled = defineJob('unhandled')

test.each([1, 10_000])(
  'the worker that settled a child dies before it notifies the parent: with %i open children another does so within five seconds',
  async (open) => {
    await using t = await manualSetup()
    const others = Array.from({ length: open - 1 }, () => undefined)
    const handler: FlowHandler = (run) => {
      // The other children never end, and lose the race even if there are none.
      const losers = run.callMany(unhandled, others).then(() => new Promise(() => undefined))
      return Promise.race([losers, run.call(child, 21)])
    }
    const first = await workOn(t.mill, handler)
    const { id } = await t.mill.enqueue(flow)
    await untilSuspended(t.sql, id)
    await first.stop()
    // The worst moment: the worker that survives has just scanned the children.
    const statements = watchStatements()
    await workOn(t.mill, handler)
    await until(() => statements.ended.has('scan_children') && statements.running.size === 0)
    await runProcess(t, { handler: 'child', killAt: 'before notify_parents' })
    const isReported = async () =>
      (await t.sql.query(`select from children where outcome = 'completed'`)).rowCount === 1
    expect(await isReported()).toBe(false)

    t.clock.advance(5_000)
    await until(isReported)
    expect(await endOf(t, id)).toBe(42)
  },
)

test('killed twice in the middle of callMany over 100 000 inputs: no child is started twice, and none is missing', async () => {
  await using t = await setup()
  const count = async () => (await t.sql.query('select count(*)::int from children')).rows[0].count
  const { id } = await t.mill.enqueue(flow)
  await runProcess(t, { handler: 'many', killAt: 'after call_jobs', times: 10 })
  const first = await count()
  await runProcess(t, { handler: 'many', killAt: 'before call_jobs', times: 10 })
  expect(first).toBeGreaterThan(0)
  expect(await count()).toBeGreaterThan(first)
  expect(await count()).toBeLessThan(100_000)

  const inputs = new Set<number>()
  await workOnChildren(t.mill, (input) => void inputs.add(input))
  await runProcess(t, { handler: 'many' }, () => t.mill.jobs.wait(id, { timeout: '4m' }))
  const { rows } = await t.sql.query(`select count(*)::int from jobs where kind = 'child'`)
  expect([rows[0].count, inputs.size]).toEqual([100_000, 100_000])
  expect(await endOf(t, id)).toEqual({ completed: 100_000, dead: 0, cancelled: 0 })
})

/** The statements of this process from now on, until the end of the test. */
function watchStatements(): { running: ReadonlySet<unknown>; ended: ReadonlySet<string> } {
  const [running, ended] = [new Set<unknown>(), new Set<string>()]
  const listeners = {
    start: (context: unknown) => void running.add(context),
    asyncEnd(context: unknown) {
      running.delete(context)
      ended.add(Object(context).statement)
    },
  }
  for (const [event, listener] of Object.entries(listeners)) {
    subscribe(`tracing:millrace:statement:${event}`, listener)
    onTestFinished(() => void unsubscribe(`tracing:millrace:statement:${event}`, listener))
  }
  return { running, ended }
}
