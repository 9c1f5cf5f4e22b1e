// @module-tag slow
import { Hono } from 'hono'
import type { MiddlewareHandler } from 'hono'
import { expect, test } from 'vitest'
import { loadCode } from '../docs/crashes/load.ts'
import type { Workflow } from '../docs/crashes/scenario.ts'
import { gate } from '../support/gate.ts'
import { NEVER_MS, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const pass: MiddlewareHandler = (_context, next) => next()

test.each([
  { when: 'in time', timeout: NEVER_MS, status: 204 },
  { when: 'just after the timeout', timeout: 1, status: 409 },
])('an approval that is stored $when gets status $status', async ({ timeout, status }) => {
  await using t = await setup()
  using end = gate()
  const report = loadCode(['examples/ai-report/report.ts']).get<Workflow>('report')
  const app = loadCode(['examples/ai-report/app.ts'], {
    mill: t.mill,
    report,
    Hono,
    csrf: () => pass,
    serveStatic: () => pass,
    userOf: () => 'ada',
  }).get<Hono>('createApp(mill)')
  const worker = t.mill.worker().handle(report, async (_input, run) => {
    await run.step('request review', () => undefined)
    const approval = await run.receive('approval', ['approved'], { timeout })
    await run.step(approval ? 'publish' : 'expire', () => end.enter(''))
  })
  await worker.start()
  const { id } = await t.mill.enqueue(report, { owner: 'ada' })
  await t.mill.jobs.waitForStep(id, status === 204 ? 'request review' : 'approval')

  const approve = async () =>
    (await app.request(`/reports/${id}/approval`, { method: 'POST' })).status
  const first = approve()
  await until(async () => (await t.sql.query('select from signals')).rowCount)
  end.open()
  // On a slow machine, the route can respond before the outcome is known.
  expect([status, 202]).toContain(await first)
  await t.mill.jobs.wait(id)
  expect(await approve()).toBe(status)
})
