/** `millrace/otel`: traces and metrics of jobs with OpenTelemetry. */
export { tracing } from './tracing.ts'
export type { TracingOptions } from './tracing.ts'
export type { Tracing } from '../core/contracts/tracing.ts'
