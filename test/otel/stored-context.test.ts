import { expect, test } from 'vitest'
import { trace } from '@opentelemetry/api'
import { defineJob, defineOutbox, typed } from '../../src/index.ts'
import { tracing } from '../../src/otel/tracing.ts'
import { DEFAULT_RETRY, PLAIN_TEXT } from '../support/default-retry.ts'
import { setup } from '../support/mill.ts'
import { startOpenTelemetry } from '../support/open-telemetry.ts'

const visit = defineJob('visit', { input: typed<number>() })
const latest = defineJob('latest', { input: typed<number>(), dedup: { key: () => 'one' } })
const first = defineJob('first', {
  input: typed<number>(),
  dedup: { key: () => 'one' },
  merge: 'keep',
})
const webhooks = defineOutbox('webhooks', { message: typed<string>() })

test('without tracing nothing is stored, and jobs have no trace', async () => {
  await using _otel = startOpenTelemetry()
  await using t = await setup()
  await trace.getTracer('shop').startActiveSpan('request', async () => {
    await t.mill.enqueue(visit, 1)
    await t.mill.enqueueMany(visit, [2, 3])
    await t.mill.send(webhooks, 'x')
  })
  const { rows } = await t.sql.query('select distinct options::text from jobs')
  expect(rows).toEqual([{ options: PLAIN_TEXT }])
  for await (const job of t.mill.jobs.list()) expect(job.traceId).toBeNull()
})

test('without an SDK nothing is stored either', async () => {
  await using t = await setup({ tracing: tracing() })
  await t.mill.enqueue(visit, 1)
  await t.mill.enqueueMany(visit, [2, 3])
  const { rows } = await t.sql.query('select distinct options::text from jobs')
  expect(rows).toEqual([{ options: PLAIN_TEXT }])
})

test('each way to enqueue stores its span, and records and lists show the trace', async () => {
  await using otel = startOpenTelemetry()
  await using t = await setup({ tracing: tracing() })
  const held = await t.session()
  await held.query('begin')
  const ids = [
    (await t.mill.enqueue(visit, 1, { retry: { failures: 2 } })).id,
    (await t.mill.in(held).enqueue(visit, 2)).id,
    (await t.mill.enqueue(visit, 3, { id: '01JXSS9GZYP2J5ZZZZZZZZZZZZ' })).id,
  ]
  await held.query('commit')
  const sent = otel.spans('send visit')
  expect(sent.map((span) => span.attributes['messaging.message.id'])).toEqual(ids)
  const jobs = await Promise.all(ids.map((id) => t.mill.jobs.get(id)))
  expect(jobs.map((job) => job?.traceId)).toEqual(sent.map((span) => span.spanContext().traceId))
  expect(jobs.map((job) => job?.failureLimit)).toEqual([2, 50, 50])
  const listed = await t.mill.jobs.list({}, { bodies: false }).page()
  expect(listed.items.map((job) => job.traceId)).not.toContain(null)
})

test('the jobs of one enqueueMany share one span, and are written as equal jobs', async () => {
  await using otel = startOpenTelemetry()
  await using t = await setup({ tracing: tracing() })
  await t.mill.enqueueMany(visit, [1, 2, 3])
  const sent = otel.span('send visit')
  expect(sent.attributes).toMatchObject({
    'messaging.batch.message_count': 3,
    'messaging.destination.name': 'default',
  })
  const { traceId, spanId } = sent.spanContext()
  const { rows } = await t.sql.query('select distinct options::text from jobs')
  const traceparent = `00-${traceId}-${spanId}-01`
  expect(rows).toEqual([{ options: JSON.stringify({ ...DEFAULT_RETRY, traceparent }) }])
})

test('a job that another one replaces gets the trace of the last enqueue; one that is kept keeps its own', async () => {
  await using otel = startOpenTelemetry()
  await using t = await setup({ tracing: tracing() })
  for (const [kind, nth] of [
    [latest, 1],
    [first, 0],
  ] as const) {
    const { id } = await t.mill.enqueue(kind, 1)
    await t.mill.enqueue(kind, 2)
    const sent = otel.spans(`send ${kind.name}`)
    const job = await t.mill.jobs.get(id)
    expect(job?.traceId).toBe(sent[nth]?.spanContext().traceId)
  }
})

test('jobs of schedules and of the SQL function have no trace', async () => {
  await using _otel = startOpenTelemetry()
  await using t = await setup({ tracing: tracing() })
  await t.mill.schedule('nightly', { kind: visit, input: 1, every: '1d' })
  await t.mill.schedules.runNow('nightly')
  await t.sql.query(`select ${t.schema}.enqueue('visit', '1')`)
  const { rows } = await t.sql.query(
    'select options from jobs union all select options from schedules',
  )
  expect(rows).toEqual(Array.from({ length: 3 }, () => ({ options: DEFAULT_RETRY })))
})
