import { createTraceState, isSpanContextValid } from '@opentelemetry/api'
import type { Link, Span, SpanContext } from '@opentelemetry/api'
import type { TraceContext } from '../core/contracts/tracing.ts'

// W3C allows longer ones to be dropped.
const MAX_TRACESTATE_LENGTH = 512

/**
 * What to store with a job, so that its runs find this span. Null: there is no OpenTelemetry SDK, or
 * it does not trace. It is always W3C Trace Context, whatever propagator the application uses, so
 * that services with different ones understand each other's jobs.
 */
export function contextOf(span: Span): TraceContext | null {
  const context = span.spanContext()
  if (!isSpanContextValid(context)) return null
  const { traceId, spanId, traceFlags } = context
  const flags = (traceFlags & 0xff).toString(16).padStart(2, '0')
  const traceparent = `00-${traceId}-${spanId}-${flags}`
  const tracestate = context.traceState?.serialize() ?? ''
  const isKept = tracestate !== '' && tracestate.length <= MAX_TRACESTATE_LENGTH
  return isKept ? { traceparent, tracestate } : { traceparent }
}

/** The span of the enqueue, as it was stored. */
export function spanContextFrom(stored: TraceContext | null): SpanContext | null {
  if (stored === null) return null
  const [, traceId = '', spanId = '', flags = ''] = stored.traceparent.split('-')
  const { tracestate } = stored
  const context: SpanContext = {
    traceId,
    spanId,
    traceFlags: Number.parseInt(flags, 16),
    isRemote: true,
    ...(tracestate === undefined ? {} : { traceState: createTraceState(tracestate) }),
  }
  return isSpanContextValid(context) ? context : null
}

/** Links to the spans of these enqueues: at most 100, each once. */
export function linksTo(stored: readonly (TraceContext | null)[]): Link[] {
  const links = new Map<string, Link>()
  for (const each of stored) {
    if (links.size === MAX_LINKS) break
    const context = spanContextFrom(each)
    if (context !== null) links.set(context.spanId, { context })
  }
  return [...links.values()]
}

const MAX_LINKS = 100
