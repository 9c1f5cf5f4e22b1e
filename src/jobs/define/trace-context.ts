import { decodeJson } from '../../core/json.ts'
import type { TraceContext } from '../../core/contracts/tracing.ts'

/**
 * A traced job has its trace context among its stored options, as the fields `traceparent` and
 * `tracestate`. So other jobs cost nothing, and releases that do not know the fields ignore them.
 */
export function withTraceContext(options: string | null, context: TraceContext): string {
  return joinOptions(options, JSON.stringify(context))
}

/** Joins two JSON objects without parsing them. The second must not be empty. */
export function joinOptions(options: string | null, own: string): string {
  return options === null ? own : `${options.slice(0, -1)},${own.slice(1)}`
}

/** The trace context among the stored options of a job. */
export function traceContextOf(options: string | null): TraceContext | null {
  // Avoids parsing for most jobs.
  if (options?.includes('"traceparent"') !== true) return null
  const stored = tryParse(options)
  if (typeof stored !== 'object' || stored === null || !('traceparent' in stored)) return null
  const { traceparent } = stored
  if (typeof traceparent !== 'string' || !TRACEPARENT.test(traceparent)) return null
  const tracestate = 'tracestate' in stored ? stored.tracestate : undefined
  return typeof tracestate === 'string' ? { traceparent, tracestate } : { traceparent }
}

/** The id of the trace in which a job was enqueued. */
export function traceIdOf(options: string | null): string | null {
  return traceContextOf(options)?.traceparent.split('-')[1] ?? null
}

const TRACEPARENT = /^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}/

function tryParse(text: string): unknown {
  try {
    return decodeJson(text)
  } catch {
    return null
  }
}
