import { context, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import type { Attributes, Context, Span, SpanOptions } from '@opentelemetry/api'
import { hideInError } from '../core/secrets/hide-in-text.ts'
import type { ErrorText } from '../core/secrets/hide-in-text.ts'
import type {
  JobTracing,
  ProcessSpan,
  SendSpan,
  Sent,
  SettledRun,
  TracedRun,
  Tracing,
} from '../core/contracts/tracing.ts'
import { rejectTimeAsOptions } from '../core/options.ts'
import { InvalidOptionError } from '../errors.ts'
import { commonAttributes, commonValue, SCHEMA_URL, spanName } from './attributes.ts'
import { createInstruments } from './instruments.ts'
import { contextOf, linksTo, spanContextFrom } from './trace-context.ts'

/** Options for `tracing`. */
export interface TracingOptions {
  /**
   * Makes each run a child of the span that enqueued its job, so that one trace leads from the
   * request to the job. Default: `false`, so each run starts its own trace, with a link to that
   * span.
   */
  parent?: boolean | undefined
  /** Creates a span for each statement that records the outcomes of runs. Default: `false`. */
  settle?: boolean | undefined
}

/**
 * Traces jobs with OpenTelemetry: a span for each enqueue and one for each run, and the metrics of
 * messaging clients. Spans that a handler creates are children of the run's span.
 *
 * Register your OpenTelemetry SDK before you call `open`. Names and attributes follow version
 * 1.44.0 of the semantic conventions for messaging. These are still in development, so names may
 * change.
 *
 * Throws `InvalidOptionError`.
 *
 * @example
 * ```ts
 * import { open } from 'millrace'
 * import { tracing } from 'millrace/otel'
 *
 * const mill = await open({ env: 'DATABASE_URL' }, { tracing: tracing() })
 * ```
 */
export function tracing(options: TracingOptions = {}): Tracing {
  rejectTimeAsOptions('tracing()', options, ['parent', 'settle'])
  for (const [name, value] of Object.entries(options)) {
    if (name !== 'parent' && name !== 'settle') {
      throw new InvalidOptionError(name, value, 'tracing() has the options parent and settle.')
    }
    if (value !== undefined && typeof value !== 'boolean') {
      throw new InvalidOptionError(name, value, 'expected true or false.')
    }
  }
  return { connect: (elapsed, member) => traceJobs(elapsed, options, member) }
}

function traceJobs(
  elapsed: () => number,
  { parent, settle }: TracingOptions,
  member: string | undefined,
): JobTracing {
  const tracer = trace
    .getTracerProvider()
    .getTracer('millrace', undefined, { schemaUrl: SCHEMA_URL })
  const instruments = createInstruments()

  // The member is not set on metrics, because each histogram would be multiplied by the number of tenants.
  function startSpan(name: string, options: SpanOptions, within?: Context): Span {
    if (member === undefined) return tracer.startSpan(name, options, within)
    const attributes = { ...options.attributes, 'messaging.millrace.member': member }
    return tracer.startSpan(name, { ...options, attributes }, within)
  }

  function send(call: Parameters<JobTracing['send']>[0]): SendSpan {
    const startedAt = elapsed()
    const attributes = commonAttributes('send', call)
    const kind = SpanKind.PRODUCER
    const span = startSpan(spanName('send', call.kind), { kind, attributes })

    function end({ count, queue, id }: Sent, failed: Attributes): void {
      const shared = { ...commonAttributes('send', { kind: call.kind, queue }), ...failed }
      const own =
        id === undefined
          ? { 'messaging.batch.message_count': count }
          : { 'messaging.message.id': id }
      span.setAttributes({ ...shared, ...own })
      span.end()
      instruments.sent(count, shared)
      instruments.operation(elapsed() - startedAt, shared)
    }

    return {
      context: contextOf(span),
      within: withinOf(trace.setSpan(context.active(), span)),
      end(sent) {
        end(sent, {})
      },
      fail(error, tried) {
        end(tried, { 'error.type': fail(span, exceptionOf(error)) })
      },
    }
  }

  function process(run: TracedRun): ProcessSpan {
    const startedAt = elapsed()
    const attributes = commonAttributes('process', run)
    const enqueued = spanContextFrom(run.context)
    const isChild = parent === true && enqueued !== null
    const options = {
      kind: SpanKind.CONSUMER,
      attributes: { ...attributes, ...runAttributes(run) },
      links: linksTo([run.context]),
      root: !isChild,
    }
    const parentContext = isChild ? trace.setSpanContext(ROOT_CONTEXT, enqueued) : ROOT_CONTEXT
    const span = startSpan(spanName('process', run.kind), options, parentContext)
    return {
      within: withinOf(trace.setSpan(ROOT_CONTEXT, span)),
      end({ outcome, error }) {
        span.setAttribute('messaging.millrace.outcome', outcome)
        const failed = error === null ? {} : { 'error.type': fail(span, error) }
        span.end()
        instruments.consumed(1, { ...attributes, ...failed })
        instruments.processed(elapsed() - startedAt, { ...attributes, ...failed })
      },
    }
  }

  function receive(jobs: readonly TracedRun[], startedAt: number): void {
    const [first] = jobs
    if (first === undefined) return
    const destination = {
      kind: commonValue(jobs.map(({ kind }) => kind)),
      queue: commonValue(jobs.map(({ queue }) => queue)),
    }
    const attributes = commonAttributes('receive', destination)
    const single = jobs.length === 1 ? runAttributes(first) : {}
    const count = { 'messaging.batch.message_count': jobs.length }
    const options = {
      kind: SpanKind.CONSUMER,
      attributes: { ...attributes, ...count, ...single },
      links: linksTo(jobs.map((job) => job.context)),
      // OpenTelemetry also accepts `performance.now()` timestamps.
      startTime: startedAt,
    }
    startSpan(spanName('receive', destination.kind), options).end()
    instruments.consumed(jobs.length, attributes)
    instruments.operation(elapsed() - startedAt, attributes)
  }

  async function settleRuns<T>(runs: readonly SettledRun[], write: () => Promise<T>): Promise<T> {
    const startedAt = elapsed()
    const queue = commonValue(runs.map((run) => run.queue))
    const attributes = commonAttributes('settle', { queue })
    const count = { 'messaging.batch.message_count': runs.length }
    const span = startSpan(spanName('settle', queue), {
      kind: SpanKind.CLIENT,
      attributes: { ...attributes, ...count },
      links: linksTo(runs.map((run) => run.context)),
      root: true,
    })
    let failed: Attributes = {}
    try {
      return await context.with(trace.setSpan(ROOT_CONTEXT, span), write)
    } catch (error) {
      failed = { 'error.type': fail(span, exceptionOf(error)) }
      throw error
    } finally {
      span.end()
      instruments.operation(elapsed() - startedAt, { ...attributes, ...failed })
    }
  }

  return {
    send,
    create({ id, kind, queue }) {
      const attributes = commonAttributes('create', { kind, queue })
      const span = startSpan(spanName('create', kind), {
        kind: SpanKind.PRODUCER,
        attributes: { ...attributes, 'messaging.message.id': id },
      })
      span.end()
      return contextOf(span)
    },
    process,
    // The name of a step often contains an id, so it is an attribute only.
    async step({ name, attempt }, work) {
      const attributes = { 'messaging.millrace.step': name, 'messaging.millrace.attempt': attempt }
      const span = startSpan('step', { attributes })
      try {
        return await context.with(trace.setSpan(context.active(), span), work)
      } catch (error) {
        fail(span, exceptionOf(error))
        throw error
      } finally {
        span.end()
      }
    },
    stepFailed: (job) => instruments.stepFailed(commonAttributes('process', job)),
    receive,
    settle: settle === true ? settleRuns : undefined,
  }
}

function withinOf(active: Context): ProcessSpan['within'] {
  return (work) => context.with(active, work)
}

function runAttributes({ id, run, worker, group }: TracedRun): Attributes {
  return {
    'messaging.message.id': id,
    'messaging.client.id': worker,
    'messaging.millrace.run': run,
    ...(group !== undefined && { 'messaging.millrace.group': group }),
  }
}

/** Marks the span as failed, and returns the type of the error. */
function fail(span: Span, error: ErrorText): string {
  const { name, message, stack } = hideInError(error)
  span.recordException({ name, message, ...(stack === null ? {} : { stack }) })
  span.setStatus({ code: SpanStatusCode.ERROR, message })
  span.setAttribute('error.type', name)
  return name
}

function exceptionOf(error: unknown): ErrorText {
  if (!(error instanceof Error)) return { name: 'NonError', message: String(error), stack: null }
  return { name: error.name, message: String(error.message), stack: error.stack }
}
