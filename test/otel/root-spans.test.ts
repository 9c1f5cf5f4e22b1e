import { trace } from '@opentelemetry/api'
import { Client, Pool } from 'pg'
import { expect, test } from 'vitest'
import { defineJob, defineOutbox, defineStream, typed } from '../../src/index.ts'
import { metrics } from '../../src/metrics/index.ts'
import { tracing } from '../../src/otel/tracing.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import { startOpenTelemetry } from '../support/open-telemetry.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit')
const hooks = defineOutbox('hooks', {
  message: typed<string>(),
  key: (key) => key,
  onDead: 'continue',
})
const orders = defineStream('orders', { data: typed<number>() })

/** Starts a span for each connect and query, as the instrumentation of pg does. */
async function instrumentedPool(): Promise<Pool> {
  class Instrumented extends Client {}
  for (const method of ['connect', 'query']) {
    const original: (...args: unknown[]) => unknown = Reflect.get(Client.prototype, method)
    Reflect.set(Instrumented.prototype, method, function (this: Client, query?: { text: string }) {
      const attributes = { text: query?.text ?? method }
      trace.getTracer('pg').startSpan('pg', { attributes }).end()
      return original.call(this, query)
    })
  }
  return new Pool({ connectionString: await databaseOfFile(), Client: Instrumented })
}

test.each([
  ['with', { tracing: tracing() }, []],
  ['without', {}, ['select 1', 'select 2']],
])(
  "%s tracing(), only the application's statements and those inside a span are traced",
  { tags: ['slow'] },
  async (_title, options, ownRoots) => {
    await using otel = startOpenTelemetry()
    await using t = await setup({ ...options, database: await instrumentedPool() })
    const { mill } = t
    const delivered: string[] = []
    const worker = mill
      .worker()
      .handle(visit, (_input, run) =>
        run.transaction(async (tx) => void (await tx.query('select 1'))),
      )
      .deliver(hooks, (message) => void delivered.push(message))
    await worker.start()
    const { id } = await trace
      .getTracer('shop')
      .startActiveSpan('request', (span) =>
        mill.enqueue(visit, undefined, { delay: 1 }).finally(() => span.end()),
      )
    await mill.jobs.wait(id)
    await mill.send(hooks, 'a')
    await mill.schedule('nightly', { every: '1d', kind: visit })
    await (await mill.lock('export', { ttl: '1m' }))?.release()
    await mill.publish(orders, 1)
    const done = new AbortController()
    await mill.consume(orders, { as: 'totals', signal: done.signal }, async (_events, tx) => {
      await tx.query('select 2')
      done.abort()
    })
    await metrics(mill).text()
    await until(() => delivered.length === 1)
    await worker.stop()

    const statements = otel.spans('pg')
    const roots = statements.filter((span) => span.parentSpanContext === undefined)
    // A consumer has no span of its own.
    expect(new Set(roots.map(({ attributes }) => attributes['text']))).toEqual(
      new Set([...ownRoots, 'select 2']),
    )
    expect(statements.map(({ attributes }) => attributes['text'])).toContain('select 1')
    const { traceId } = otel.span('request').spanContext()
    const inRequest = statements.filter((span) => span.spanContext().traceId === traceId)
    expect(inRequest.map(({ attributes }) => attributes['text'])).toContainEqual(
      expect.stringContaining('insert into'),
    )
  },
)

test('a handler that a notification wakes can start spans', async () => {
  await using otel = startOpenTelemetry()
  await using t = await setup({ database: await instrumentedPool() })
  await using other = await setup({ schema: t.schema })
  const worker = t.mill.worker().handle(visit, () => trace.getTracer('shop').startSpan('own').end())
  await worker.start()
  await other.mill.jobs.wait((await other.mill.enqueue(visit)).id)
  expect(otel.spans('own')).toHaveLength(1)
})
