import { storedOption } from '../../core/job-options.ts'
import type { TraceContext } from '../../core/contracts/tracing.ts'

/** The trace context among the stored options of a job (ADR 22). */
export function traceContextOf(options: string | null): TraceContext | null {
  const traceparent = storedOption(options, 'traceparent')
  if (typeof traceparent !== 'string' || !TRACEPARENT.test(traceparent)) return null
  const tracestate = storedOption(options, 'tracestate')
  return typeof tracestate === 'string' ? { traceparent, tracestate } : { traceparent }
}

/** The id of the trace in which a job was enqueued. */
export function traceIdOf(options: string | null): string | null {
  return traceContextOf(options)?.traceparent.split('-')[1] ?? null
}

const TRACEPARENT = /^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}/
