/**
 * A Prometheus exporter for jobs, queues and workers. Start with `metrics`.
 *
 * @packageDocumentation
 */

export { metrics } from './metrics.ts'
export type { Metrics } from './metrics.ts'
export type { MetricsOptions } from './snapshot.ts'
