import type { Snapshot } from './snapshot.ts'
import type { Metric } from './text-format.ts'
import { queueKindKey } from './worker-counts.ts'

/** The buckets of the histograms are wide, so `histogram_quantile` may be several times too high. These are within 25 %. */
export function percentileMetrics({ kinds, rates }: Snapshot): readonly Metric[] {
  const named = new Set(kinds.map(({ queue, kind }) => queueKindKey(queue, kind)))
  const gauge = (name: string, what: string, measured: 'runMs' | 'waitMs'): Metric => ({
    name,
    type: 'gauge',
    help: `The 95th percentile of ${what} in the last five minutes, within 25 %. Absent without runs.`,
    samples: rates.kinds.flatMap(({ queue, kind, [measured]: percentiles }) =>
      percentiles === null || percentiles.isRough === true || !named.has(queueKindKey(queue, kind))
        ? []
        : { labels: { queue, kind }, value: percentiles.p95 / 1_000 },
    ),
  })
  return [
    gauge('millrace_run_p95_seconds', 'how long handlers ran', 'runMs'),
    gauge('millrace_wait_p95_seconds', 'how long jobs were due before they ran', 'waitMs'),
  ]
}
