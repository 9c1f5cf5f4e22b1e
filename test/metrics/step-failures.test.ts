// @module-tag slow
import { expect, test } from 'vitest'
import { metrics } from 'millrace/metrics'
import { createNamespace } from '../../src/database/namespace.ts'
import { bind } from '../../src/database/statement.ts'
import { sumRollups } from '../../src/jobs/events/rollup-statements.ts'
import { tracing } from '../../src/otel/tracing.ts'
import { gate } from '../support/gate.ts'
import { setup } from '../support/mill.ts'
import type { SetupOptions } from '../support/mill.ts'
import { startOpenTelemetry } from '../support/open-telemetry.ts'
import { until } from '../support/until.ts'
import { startFlow, endOf, fail } from '../workflows/flows.ts'

const retry = { failures: 3, backoff: { type: 'fixed', base: 1 } } as const

/** Runs a workflow with five failed attempts and no failed run. Closing the client writes its counts. */
async function runWorkflow(options: SetupOptions): Promise<void> {
  await using at = await setup(options)
  const id = await startFlow(at.mill, async (run) => {
    await run.step('flaky', (_key, { attempt }) => attempt === 3 || fail(), { retry })
    await run.transaction('broken', async () => fail(), { retry }).catch(() => null)
    return 'done'
  })
  expect(await endOf(at, id)).toBe('done')
}

test('the failed attempts of all workers are summed, and survive the summing of rollups', async () => {
  await using t = await setup()
  await Promise.all([runWorkflow({ schema: t.schema }), runWorkflow({ schema: t.schema })])
  const expected = [{ kind: 'flow', completed: 2, failed: 0, stepFailures: 10 }]
  expect(await t.mill.jobs.totals()).toMatchObject(expected)

  const params = { before: '2999-01-01T00:00:00Z', most: 1_000 }
  const { text, values } = bind(sumRollups, params, createNamespace(t.schema))
  await t.sql.query(text, [...values])
  const totals = await t.mill.jobs.totals()
  expect(totals).toMatchObject(expected)
  expect(totals[0]?.runs.buckets.reduce((sum, count) => sum + count)).toBe(2)
  const exposed = await metrics(t.mill).text()
  expect(exposed).toContain('millrace_step_failures_total{queue="default",kind="flow"} 10\n')
})

test('an attempt that a shutdown interrupts is not counted', async () => {
  await using t = await setup()
  await using at = await setup({ schema: t.schema })
  using step = gate()
  await startFlow(at.mill, (run) =>
    run.step('slow', () => {
      void step.enter('slow')
      return new Promise((_resolve, reject) => {
        run.signal.addEventListener('abort', () => reject(run.signal.reason))
      })
    }),
  )
  await until(() => step.now === 1)
  await at.mill.close()
  expect(await t.mill.jobs.totals()).toMatchObject([{ stepFailures: 0 }])
})

test('OpenTelemetry has a counter by queue and kind', async () => {
  await using otel = startOpenTelemetry()
  await runWorkflow({ tracing: tracing() })
  const counter = (await otel.metrics()).find(
    ({ descriptor }) => descriptor.name === 'messaging.millrace.step.failures',
  )
  expect(counter?.dataPoints).toMatchObject([
    {
      value: 5,
      attributes: { 'messaging.destination.name': 'default', 'messaging.millrace.kind': 'flow' },
    },
  ])
})
