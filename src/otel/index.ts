/**
 * OpenTelemetry traces and metrics for jobs. Pass `tracing()` to `open`.
 *
 * @packageDocumentation
 */

export { tracing } from './tracing.ts'
export type { TracingOptions } from './tracing.ts'
export type { Tracing } from '../core/contracts/tracing.ts'
