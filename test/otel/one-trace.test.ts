// @module-tag slow
import { trace } from '@opentelemetry/api'
import type { Tracer } from '@opentelemetry/api'
import { createServer } from 'node:http'
import type { Server } from 'node:http'
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { tracing } from '../../src/otel/tracing.ts'
import { setup } from '../support/mill.ts'
import { startOpenTelemetry } from '../support/open-telemetry.ts'
import type { OpenTelemetry } from '../support/open-telemetry.ts'
import { until } from '../support/until.ts'

const welcome = defineJob('welcome', {
  input: typed<{ email: string }>(),
  retry: { failures: 5, backoff: { type: 'fixed', base: '1ms' } },
})
// Not a constant: it would keep the SDK of the first test.
const tracer = (): Tracer => trace.getTracer('shop')

/** A request that enqueues a job, its first run, which fails, and a retry in another client. */
async function requestToRetry(parent: boolean): Promise<{ otel: OpenTelemetry; id: string }> {
  const otel = startOpenTelemetry()
  const first = await setup({ tracing: tracing({ parent }) })
  const id = await request(first.mill)
  const failing = first.mill.worker().handle(welcome, async () => {
    await first.mill.queues.pause('default')
    throw new RangeError('the mail server is busy')
  })
  await failing.start()
  await until(async () => (await first.mill.jobs.get(id))?.failures === 1)
  await first.mill.close()

  await using second = await setup({ schema: first.schema, tracing: tracing({ parent }) })
  await second.mill.queues.resume('default')
  const working = second.mill.worker().handle(welcome, async () => {
    await new Promise((resolve) => setTimeout(resolve, 1))
    tracer().startSpan('smtp').end()
  })
  await working.start()
  await second.mill.jobs.wait(id)
  await first.close()
  return { otel, id }
}

/** Enqueues in an HTTP request, as a web framework with OpenTelemetry would. */
async function request(mill: Mill): Promise<string> {
  const server = createServer((_request, response) => {
    void tracer().startActiveSpan('POST /signup', async (span) => {
      const { id } = await mill.enqueue(welcome, { email: 'ada@example.org' })
      span.end()
      response.end(id)
    })
  })
  await new Promise<void>((resolve) => {
    server.listen(0, '127.0.0.1', resolve)
  })
  const response = await fetch(`http://127.0.0.1:${portOf(server)}/signup`, { method: 'POST' })
  server.close()
  return response.text()
}

function portOf(server: Server): number {
  const address = server.address()
  if (typeof address !== 'object' || address === null) throw new Error('the server does not listen')
  return address.port
}

test('each run starts a trace with a link to the enqueue, across a restart and a retry', async () => {
  const { otel, id } = await requestToRetry(false)
  await using _ = otel
  const received = otel.span('POST /signup').spanContext()
  const sent = otel.span('send welcome')
  expect(sent.parentSpanContext?.spanId).toBe(received.spanId)
  expect(sent.attributes).toEqual({
    'messaging.system': 'millrace',
    'messaging.operation.name': 'send',
    'messaging.operation.type': 'send',
    'messaging.destination.name': 'default',
    'messaging.millrace.kind': 'welcome',
    'messaging.message.id': id,
  })

  const runs = otel.spans('process welcome')
  expect(runs.map((run) => run.attributes['messaging.millrace.run'])).toEqual([1, 2])
  expect(runs.map((run) => run.attributes['messaging.millrace.outcome'])).toEqual([
    'retried',
    'completed',
  ])
  expect(runs.map((run) => run.parentSpanContext)).toEqual([undefined, undefined])
  const [failed, completed] = runs
  for (const run of runs) {
    expect(run.links.map((link) => link.context.spanId)).toEqual([sent.spanContext().spanId])
    expect(run.spanContext().traceId).not.toBe(received.traceId)
  }
  expect(failed?.attributes['error.type']).toBe('RangeError')
  expect(failed?.status).toEqual({ code: 2, message: 'the mail server is busy' })
  expect(failed?.events.map((event) => event.name)).toEqual(['exception'])
  expect(completed?.status.code).toBe(0)
  expect(otel.span('smtp').parentSpanContext?.spanId).toBe(completed?.spanContext().spanId)
  expect(sent.instrumentationScope.schemaUrl).toBe('https://opentelemetry.io/schemas/1.44.0')
})

test('with `parent` the request, the enqueue, both runs and their spans are one trace', async () => {
  const { otel } = await requestToRetry(true)
  await using _ = otel
  const { traceId } = otel.span('POST /signup').spanContext()
  const sent = otel.span('send welcome')
  const runs = otel.spans('process welcome')
  expect(runs.map((run) => run.parentSpanContext?.spanId)).toEqual([
    sent.spanContext().spanId,
    sent.spanContext().spanId,
  ])
  const others = [sent, ...runs, otel.span('smtp')]
  expect(new Set(others.map((span) => span.spanContext().traceId))).toEqual(new Set([traceId]))
})
