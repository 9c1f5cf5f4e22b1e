import { context, metrics, propagation, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics'
import type { MetricData } from '@opentelemetry/sdk-metrics'
import { TracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace'
import type { ReadableSpan } from '@opentelemetry/sdk-trace'

/** An OpenTelemetry SDK that keeps spans and metrics in memory, registered until it is disposed of. */
export interface OpenTelemetry extends AsyncDisposable {
  /** The ended spans of a name, in the order of their ends. */
  spans(name: string): readonly ReadableSpan[]
  /** The only ended span of a name. */
  span(name: string): ReadableSpan
  metrics(): Promise<readonly MetricData[]>
}

export function startOpenTelemetry(): OpenTelemetry {
  const exporter = new InMemorySpanExporter()
  const tracers = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] })
  const measured = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE)
  const reader = new PeriodicExportingMetricReader({ exporter: measured })
  const meters = new MeterProvider({ readers: [reader] })
  // A program that ran in this process may have left its own.
  disableAll()
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  trace.setGlobalTracerProvider(tracers)
  metrics.setGlobalMeterProvider(meters)

  const spans = (name: string): readonly ReadableSpan[] =>
    exporter.getFinishedSpans().filter((span) => span.name === name)
  return {
    spans,
    span(name) {
      const [span, ...others] = spans(name)
      if (span !== undefined && others.length === 0) return span
      const names = exporter.getFinishedSpans().map((each) => each.name)
      throw new Error(`there is not one span "${name}" among ${names.join(', ')}`)
    },
    async metrics() {
      await meters.forceFlush()
      const last = measured.getMetrics().at(-1)
      return last?.scopeMetrics.flatMap((scope) => scope.metrics) ?? []
    },
    async [Symbol.asyncDispose]() {
      disableAll()
      await Promise.all([tracers.shutdown(), meters.shutdown()])
    },
  }
}

function disableAll(): void {
  for (const api of [trace, metrics, propagation, context]) api.disable()
}
