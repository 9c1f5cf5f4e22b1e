import { context, propagation, ROOT_CONTEXT, trace } from '@opentelemetry/api'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { expect, test } from 'vitest'
import { defineJob, defineOutbox, InvalidOptionError, typed } from '../../src/index.ts'
import { tracing } from '../../src/otel/tracing.ts'
import { setup } from '../support/mill.ts'
import { startOpenTelemetry } from '../support/open-telemetry.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit', { input: typed<number>(), retry: { failures: 1 } })
const after = defineJob('after', { input: typed<number>() })

test('a pause, a cancel and a release at a shutdown are not errors; a dead job is one', async () => {
  await using otel = startOpenTelemetry()
  await using t = await setup({ tracing: tracing() })
  const worker = t.mill.worker({ abort: 'at-stop' }).handle(visit, async (n, run) => {
    if (n === 1 && run.number === 1) run.pause({ for: '1ms' })
    if (n === 2) throw new TypeError('no')
    if (n > 2) await aborted(run.signal)
  })
  await worker.start()
  await t.mill.enqueueMany(visit, [1, 2])
  const cancelled = await t.mill.enqueue(visit, 3)
  const released = await t.mill.enqueue(visit, 4)
  const state = async (id: string): Promise<string | undefined> =>
    (await t.mill.jobs.get(id))?.state
  await until(async () => (await state(cancelled.id)) === 'running')
  await t.mill.jobs.cancel(cancelled.id)
  await t.mill.jobs.wait(cancelled.id)
  await until(async () => (await state(released.id)) === 'running')
  await until(() => otel.spans('process visit').length === 4)
  await worker.stop()

  const ends = otel
    .spans('process visit')
    .map(({ attributes, status }) =>
      [attributes['messaging.millrace.outcome'], attributes['error.type'], status.code].join(' '),
    )
  const expected = ['cancelled  0', 'completed  0', 'dead TypeError 2', 'paused  0', 'released  0']
  expect(ends).toHaveLength(expected.length)
  expect(new Set(ends)).toEqual(new Set(expected))
})

test('what a run enqueues is traced to the run', { tags: ['slow'] }, async () => {
  await using otel = startOpenTelemetry()
  await using t = await setup({ tracing: tracing({ parent: true }) })
  const worker = t.mill
    .worker()
    .handle(visit, async (n, run) => {
      if (n === 1) void run.enqueue(after, 1)
      else await run.transaction(async (tx) => tx.enqueue(after, 2))
    })
    .handle(after, () => undefined)
  await worker.start()
  await t.mill.enqueueMany(visit, [1, 2])
  await until(() => otel.spans('process after').length === 2)
  const runs = otel.spans('process visit').map((span) => span.spanContext().spanId)
  const made = [otel.span('create after'), otel.span('send after')]
  expect(new Set(made.map((span) => span.parentSpanContext?.spanId))).toEqual(new Set(runs))
  const last = otel.spans('process after').map((span) => span.parentSpanContext?.spanId)
  expect(new Set(last)).toEqual(new Set(made.map((span) => span.spanContext().spanId)))
})

test(
  'a delivery can propagate its span to the other service, and keeps its key',
  { tags: ['slow'] },
  async () => {
    await using otel = startOpenTelemetry()
    propagation.setGlobalPropagator(new W3CTraceContextPropagator())
    await using t = await setup({ tracing: tracing() })
    const webhooks = defineOutbox('webhooks', { message: typed<string>() })
    const headers: Record<string, string> = {}
    const worker = t.mill.worker().deliver(webhooks, (_message, { key }) => {
      headers['key'] = String(key)
      propagation.inject(context.active(), headers)
    })
    await worker.start()
    const { id } = await t.mill.send(webhooks, 'paid', { key: 'order-7' })
    await t.mill.jobs.wait(id)
    const { traceId, spanId } = otel.span('process webhooks').spanContext()
    expect(headers).toEqual({ key: 'order-7', traceparent: `00-${traceId}-${spanId}-01` })
    const [link] = otel.span('process webhooks').links
    expect(link?.context.spanId).toBe(otel.span('send webhooks').spanContext().spanId)
  },
)

test(
  'a claim has a span, and its handles the context of their enqueue',
  { tags: ['slow'] },
  async () => {
    await using otel = startOpenTelemetry()
    propagation.setGlobalPropagator(new W3CTraceContextPropagator())
    await using t = await setup({ tracing: tracing() })
    expect(await t.mill.claim({ kinds: [visit] })).toEqual([])
    await t.mill.enqueue(visit, 1)
    const [handle] = await t.mill.claim({ kinds: [visit] })
    const sent = otel.span('send visit').spanContext()
    const enqueued = propagation.extract(ROOT_CONTEXT, handle?.trace ?? {})
    expect(trace.getSpanContext(enqueued)?.spanId).toBe(sent.spanId)
    const received = otel.span('receive visit')
    expect(received.links.map((link) => link.context.spanId)).toEqual([sent.spanId])
    expect(received.attributes).toMatchObject({ 'messaging.message.id': handle?.id })
    expect(Math.abs(received.startTime[0] * 1_000 - Date.now())).toBeLessThan(60_000)
    await handle?.complete()
  },
)

test(
  'with `settle` each statement that records runs has a span with links to their enqueues',
  { tags: ['slow'] },
  async () => {
    await using otel = startOpenTelemetry()
    await using t = await setup({ tracing: tracing({ settle: true }) })
    await t.mill
      .worker()
      .handle(visit, () => undefined)
      .start()
    const { id } = await t.mill.enqueue(visit, 1)
    await t.mill.jobs.wait(id)
    const settled = await until(() => otel.spans('settle default')[0])
    const sent = otel.span('send visit').spanContext()
    expect(settled.links.map((link) => link.context.spanId)).toEqual([sent.spanId])
  },
)

test(
  'metrics count jobs and have the durations of calls and runs in seconds',
  { tags: ['slow'] },
  async () => {
    await using otel = startOpenTelemetry()
    await using t = await setup({ tracing: tracing() })
    await t.mill
      .worker()
      .handle(visit, () => undefined)
      .start()
    await t.mill.enqueueMany(visit, [1, 2, 3])
    await until(() => otel.spans('process visit').length === 3)
    const points = (await otel.metrics()).map(({ descriptor, dataPoints: [point] }) => [
      descriptor.name,
      descriptor.unit,
      typeof point?.value === 'object' && 'count' in point.value ? point.value.count : point?.value,
    ])
    expect(points).toEqual([
      ['messaging.client.sent.messages', '{message}', 3],
      ['messaging.client.consumed.messages', '{message}', 3],
      ['messaging.client.operation.duration', 's', 1],
      ['messaging.process.duration', 's', 3],
    ])
  },
)

test('a failed enqueue has its error', { tags: ['slow'] }, async () => {
  await using otel = startOpenTelemetry()
  await using t = await setup({ tracing: tracing() })
  await expect(t.mill.enqueueMany(visit, inputs())).rejects.toThrow('no more')
  const sent = otel.span('send visit')
  expect(sent.attributes['error.type']).toBe('RangeError')
  expect(sent.status).toEqual({ code: 2, message: 'no more' })
})

test('invalid options are rejected', { tags: ['slow'] }, async () => {
  // @ts-expect-error no such option
  expect(() => tracing({ parents: true })).toThrow(InvalidOptionError)
  // @ts-expect-error not a boolean
  expect(() => tracing({ parent: 'yes' })).toThrow(InvalidOptionError)
  // @ts-expect-error it was not called
  await expect(setup({ tracing })).rejects.toThrow('pass the result of tracing()')
})

function* inputs(): Generator<number> {
  yield 1
  throw new RangeError('no more')
}

/** Rejects when the signal aborts. */
function aborted(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => {
    signal.addEventListener('abort', () => {
      reject(signal.reason)
    })
  })
}

test('each attempt of a step has a span inside that of its run', { tags: ['slow'] }, async () => {
  await using otel = startOpenTelemetry()
  await using t = await setup({ tracing: tracing() })
  const retry = { failures: 2, backoff: { type: 'fixed', base: 1 } } as const
  const worker = t.mill.worker().handle(visit, async (_n, run) => {
    await run.step(
      'charge',
      (_key, { attempt }) => attempt === 2 || Promise.reject(new TypeError('no')),
      { retry },
    )
  })
  await worker.start()
  await t.mill.jobs.wait((await t.mill.enqueue(visit, 1)).id)

  const [run] = otel.spans('process visit')
  const steps = otel.spans('step')
  expect(steps.map(({ attributes }) => attributes)).toEqual([
    {
      'messaging.millrace.step': 'charge',
      'messaging.millrace.attempt': 1,
      'error.type': 'TypeError',
    },
    { 'messaging.millrace.step': 'charge', 'messaging.millrace.attempt': 2 },
  ])
  expect(steps.map((step) => step.parentSpanContext?.spanId)).toEqual(
    steps.map(() => run?.spanContext().spanId),
  )
})
