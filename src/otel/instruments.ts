import { metrics } from '@opentelemetry/api'
import type { Attributes } from '@opentelemetry/api'
import { SCHEMA_URL } from './attributes.ts'

/** The metrics of the conventions, and one for steps. Durations are in milliseconds here, and in seconds there. */
export interface Instruments {
  sent(count: number, attributes: Attributes): void
  consumed(count: number, attributes: Attributes): void
  /** How long a call of the client took. */
  operation(ms: number, attributes: Attributes): void
  /** How long a handler took. */
  processed(ms: number, attributes: Attributes): void
  stepFailed(attributes: Attributes): void
}

/** Metrics go to the SDK that is registered at the time of the call. */
export function createInstruments(): Instruments {
  const meter = metrics.getMeter('millrace', undefined, { schemaUrl: SCHEMA_URL })
  const sent = meter.createCounter('messaging.client.sent.messages', {
    unit: '{message}',
    description: 'Jobs that the client tried to enqueue.',
  })
  const consumed = meter.createCounter('messaging.client.consumed.messages', {
    unit: '{message}',
    description: 'Jobs that were passed to a handler or returned by a claim.',
  })
  const operation = meter.createHistogram('messaging.client.operation.duration', {
    ...IN_SECONDS,
    description: 'Duration of calls that enqueue, claim or settle jobs.',
  })
  const processed = meter.createHistogram('messaging.process.duration', {
    ...IN_SECONDS,
    description: 'Duration of runs, from the call of the handler to its end.',
  })
  const stepFailures = meter.createCounter('messaging.millrace.step.failures', {
    unit: '{attempt}',
    description: 'Attempts of workflow steps that threw or timed out.',
  })
  return {
    sent: (count, attributes) => {
      sent.add(count, attributes)
    },
    consumed: (count, attributes) => {
      consumed.add(count, attributes)
    },
    operation: (ms, attributes) => {
      operation.record(ms / 1_000, attributes)
    },
    processed: (ms, attributes) => {
      processed.record(ms / 1_000, attributes)
    },
    stepFailed: (attributes) => {
      stepFailures.add(1, attributes)
    },
  }
}

const BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]
const IN_SECONDS = { unit: 's', advice: { explicitBucketBoundaries: BUCKETS } }
