/**
 * The OpenTelemetry instrumentation of `pg` starts a trace for each statement outside of a span. A worker sends such
 * statements all the time, whether or not the application passes `tracing()`.
 *
 * `@opentelemetry/api` is optional, so this module does not import it. All copies of version 1 share their state through
 * these registered symbols.
 */
const API: unique symbol = Symbol.for('opentelemetry.js.api.1')
const SPAN = Symbol.for('OpenTelemetry Context Key SPAN')
const SUPPRESS_TRACING = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING')

interface Context {
  getValue(key: symbol): unknown
  setValue(key: symbol, value: unknown): Context
}

interface ContextManager {
  active(): Context
  with<T>(context: Context, work: () => T): T
}

const globals: typeof globalThis & { [API]?: { readonly context?: ContextManager } } = globalThis

/** Calls `work`. If no span is active, the spans that it starts are not recorded. */
export function withoutRootSpans<T>(work: () => T): T {
  const manager = globals[API]?.context
  if (manager === undefined) return work()
  const active = manager.active()
  if (active.getValue(SPAN) !== undefined) return work()
  return manager.with(active.setValue(SUPPRESS_TRACING, true), work)
}
