import { context, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { TracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace'
import { defineJob, open, typed } from 'millrace'
import { tracing } from 'millrace/otel'

// An SDK that keeps spans in memory. An application has one that exports them.
const exporter = new InMemorySpanExporter()
const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] })
trace.setGlobalTracerProvider(provider)
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())

const welcome = defineJob('welcome', {
  input: typed<{ email: string }>(),
  retry: { failures: 5, backoff: { type: 'fixed', base: '10ms' } },
})

await using mill = await open('memory:', { tracing: tracing({ parent: true }) })

let isMailServerBusy = true

/** Fails the first time, so that the trace has two runs. */
async function sendMail(email: string): Promise<void> {
  if (!isMailServerBusy) return
  isMailServerBusy = false
  throw new Error(`cannot send to ${email}: the mail server is busy`)
}

const tracer = trace.getTracer('shop')

const worker = mill
  .worker()
  .handle(welcome, ({ email }) =>
    tracer.startActiveSpan('send mail', (span) => sendMail(email).finally(() => span.end())),
  )
await worker.start()

const id = await tracer.startActiveSpan('POST /signup', async (span) => {
  const job = await mill.enqueue(welcome, { email: 'ada@example.org' })
  span.end()
  return job.id
})
const job = await mill.jobs.wait(id)

const spans = exporter
  .getFinishedSpans()
  .filter((span) => span.spanContext().traceId === job.traceId)
printBelow(undefined, '')
await provider.shutdown()

/** Prints the spans of the job's trace as a tree. */
function printBelow(parent: string | undefined, indent: string): void {
  for (const span of spans.filter((each) => each.parentSpanContext?.spanId === parent)) {
    const { 'messaging.millrace.outcome': outcome } = span.attributes
    const end = typeof outcome === 'string' ? `: ${outcome}` : ''
    console.log(`${indent}${span.name}${end}`)
    printBelow(span.spanContext().spanId, `${indent}  `)
  }
}
